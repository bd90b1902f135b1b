use swelkie_protocol::Time;

use super::*;

const ABORT: Exit = Exit::Signal(libc::SIGABRT);
const FAILURE: Exit = Exit::Code(1);

/// Returns the identity of a process that writes `output` after some ordinary log lines.
fn identity(exit: Exit, output: &str) -> String {
    let log: String = (0..20)
        .map(|id| format!("n1 received {{\"type\":\"error\",\"id\":{id}}}\n"))
        .collect();
    identify(exit, &format!("{log}{output}\n"), LastLine::Fresh).to_string()
}

#[test]
fn c_and_cpp_crashes_are_identified() {
    for (output, expected) in [
        (
            "toy: src/log.c:80: catch_up: Assertion `gap < 4' failed.",
            "assert@log.c:80",
        ),
        (
            "Assertion failed: (gap < 4), function catch_up, file log.c, line 80.",
            "assert@log.c:80",
        ),
        (
            "Assertion failed: gap < 4 (log.c: catch_up: 80)",
            "assert@log.c:80",
        ),
        (
            "F0102 03:04:05.678 17 raft.cc:12] Check failed: a <= b (7 vs. 3)",
            "assert@raft.cc:12",
        ),
        (
            "terminate called after throwing an instance of 'std::runtime_error'\n  what():  no entry 17 on n2",
            "std::runtime_error-no-entry-on",
        ),
        (
            "libc++abi: terminating due to uncaught exception of type std::out_of_range: map::at",
            "std::out_of_range-map::at",
        ),
        (
            "free(): double free detected in tcache 2",
            "free-double-free-detected-in-tcache",
        ),
        (
            "F0102 17 raft.cc:12] Check failed: a\n*** Check failure stack trace: ***\n    @ 0x7f main",
            "assert@raft.cc:12",
        ),
        ("became leader", "SIGABRT"),
    ] {
        assert_eq!(identity(ABORT, output), expected);
    }
}

#[test]
fn abort_under_a_wrapper_script_keeps_its_identity() {
    for notice in [
        "Aborted",
        "Aborted (core dumped)",
        "/srv/run.sh: line 2:     3 Aborted                 ./node",
    ] {
        let explained = format!("fatal: log is full\n{notice}");
        assert_eq!(identity(Exit::Code(134), &explained), "fatal-log-is-full");
        assert_eq!(identity(Exit::Code(134), notice), "SIGABRT");
    }
}

#[test]
fn python_exception_is_located_in_the_nodes_code() {
    let frames = "Traceback (most recent call last):\n  File \"/srv/a.py\", line 9, in <module>\n    main()\n  \
                  File \"/srv/a.py\", line 4, in handle\n    f(x)\n    ~^^^\n";
    for (rest, expected) in [
        ("KeyError: 'n1'", "KeyError@a.py:4"),
        ("KeyError: 7\nshutting down", "KeyError@a.py:4"),
        ("raft.Stale: term 3\nis not 4", "raft.Stale@a.py:4"),
        (
            "  File \"/usr/lib/python3.12/json/decoder.py\", line 355, in decode\nValueError",
            "ValueError@a.py:4",
        ),
        (
            "  File \"/srv/a.py\", line 1, in check\nAssertionError",
            "AssertionError@a.py:4",
        ),
        (
            "  File \"/usr/lib/python3.12/site-packages/raft/log.py\", line 7, in get\nIndexError: 3",
            "IndexError@log.py:7",
        ),
        ("RecursionError: too deep", "RecursionError"),
    ] {
        assert_eq!(identity(FAILURE, &format!("{frames}{rest}")), expected);
    }
}

#[test]
fn traces_of_other_runtimes_are_located() {
    for (output, expected) in [
        (
            "thread 'a' (7) panicked at src/raft.rs:4:9:\nindex 3\nstack backtrace:\n   0: f\n             at ./src/b.rs:1:2\n\
             thread 'main' (6) panicked at src/main.rs:8:1:\nPoisonError",
            "panic@raft.rs:4",
        ),
        (
            "thread 'main' panicked at 'no leader', src/main.rs:4:9",
            "panic@main.rs:4",
        ),
        (
            "panic: no leader 3\n\ngoroutine 6 [running]:\nlog.Panicf({0x4b, 0x1})\n\t/opt/x/log/log.go:439 +0x65\n\
             main.(*Raft).step(0xc0)\n\t/srv/raft.go:41 +0x5e\ncreated by main.main\n\t/srv/a.go:9 +0xc5\nexit status 2",
            "panic@raft.go:41",
        ),
        (
            "fatal error: concurrent map writes\nsent 1\nsent 2\nsent 3\nsent 4\n\n\
             goroutine 6 [running]:\nmain.f()\n\t/a.go:4 +0x5e",
            "fatal-error-concurrent-map-writes",
        ),
        (
            "fatal error: concurrent map writes\n\ngoroutine 6 [running]:\nmain.f()\n\t/a.go:4 +0x5e",
            "fatal-error-concurrent-map-writes",
        ),
        (
            "Exception in thread \"main\" java.lang.RuntimeException: a\n\tat A.main(A.java:1)\n\
             Caused by: java.lang.IndexOutOfBoundsException: 3\n\tat java.base/java.util.ArrayList.get(ArrayList.java:427)\n\
             \tat raft.Log.get(Log.java:17)\n\t... 1 more",
            "IndexOutOfBoundsException@Log.java:17",
        ),
        (
            "/srv/a.js:2\n  f()\n  ^\n\nAssertionError [ERR_ASSERTION]: 1 == 2\n    at ok (node:assert:5:1)\n    \
             at Raft.step (/srv/a.js:2:62)\n    at /srv/a.js:9:1 {\n  code: 1\n}\n\nNode.js v20.20.2",
            "AssertionError@a.js:2",
        ),
        (
            "/srv/a.rb:7:in 'Raft#step': no leader 3 (Raft::Stale)\n\tfrom /srv/a.rb:9:in '<main>'",
            "Raft::Stale@a.rb:7",
        ),
        ("no leader at a.pl line 3, <STDIN> line 4.", "error@a.pl:3"),
    ] {
        assert_eq!(identity(FAILURE, output), expected);
    }
}

#[test]
fn message_is_identified_without_its_data() {
    for output in [
        "2035/01/02 03:04:05 n1: can't apply entry 7 \"abc\" [1, 2]",
        "2035/01/03 09:00:00 n2: can't apply entry 0x1f 'def' {\"a\": []}",
        r#"{"level":"warn","msg":"can't apply entry 9","node":"a"}"#,
    ] {
        assert_eq!(identity(FAILURE, output), "cant-apply-entry");
    }
}

#[test]
fn unrelated_output_does_not_identify_a_crash() {
    assert_eq!(identity(FAILURE, "n2 received {}"), "exit-1");
    let silent = identify(Exit::Code(3), "", LastLine::Fresh);
    assert_eq!(silent.to_string(), "exit-3");

    let handled =
        "Traceback (most recent call last):\n  File \"a.py\", line 4, in f\nKeyError: 1\n";
    assert_eq!(identity(Exit::Signal(libc::SIGSEGV), handled), "SIGSEGV");
    let long_ago = format!("{handled}{}", "sent 1\n".repeat(20));
    assert_eq!(identity(FAILURE, &long_ago), "exit-1");
}

const PASSING_ASSERTION: &str = "{\"assert\":\"always\",\"name\":\"a\",\"ok\":true}\n";

fn millis(count: u64) -> Time {
    Time(count * 1_000_000)
}

#[test]
fn line_does_not_identify_the_exit_of_a_process_that_carried_on() {
    const LINE: &str = "vote failed\n";

    for (sent, exit, expected) in [
        (0, 101, "vote-failed"),
        (101, 400, "vote-failed"),
        (300, 400, "exit-1"),
        (0, 2000, "exit-1"),
    ] {
        let mut activity = Activity::default();
        activity.record_log(millis(100), LINE.as_bytes());
        activity.record_send(millis(sent));
        activity.record_log(millis(exit), PASSING_ASSERTION.as_bytes());

        let crash = identify(FAILURE, LINE, activity.last_line(millis(exit)));
        assert_eq!(crash.to_string(), expected);
    }
}

#[test]
fn last_words_count_even_if_they_resemble_or_precede_an_assertion_report() {
    for chunk in [
        "toy: net.c:12: receive: Assertion `gap == 1' failed.\n".to_owned(),
        format!("vote failed\n{PASSING_ASSERTION}"),
    ] {
        let mut activity = Activity::default();
        activity.record_send(millis(4000));
        activity.record_log(millis(5000), chunk.as_bytes());

        assert_eq!(activity.last_line(millis(5001)), LastLine::Fresh, "{chunk}");
    }
}

#[test]
fn only_a_panic_that_ends_the_process_counts() {
    let go = "panic: no leader\n\ngoroutine 6 [running]:\nmain.f()\n\t/a.go:4 +0x5e\n";
    let rust = "thread 'main' panicked at src/main.rs:8:1:\nno leader\n";
    let python =
        "Traceback (most recent call last):\n  File \"a.py\", line 1, in f\nOSError: down\n";
    let survived = format!("{rust}{}", "served a request\n".repeat(20));

    for (code, stderr, expected) in [
        (2, go, true),
        (101, rust, true),
        (1, rust, true),
        (0, rust, false),
        (1, &survived, false),
        (1, python, false),
        (2, "usage: server\n", false),
        (101, "the database is down\n", false),
    ] {
        assert_eq!(has_panicked(Exit::Code(code), stderr), expected, "{stderr}");
    }
}

#[test]
fn only_a_trace_at_the_end_counts_as_the_end() {
    for trace in [
        "Error: no\n    at /a.js:2:62\n    at run (/a.js:3:1) {\n  code: 'ENOENT'\n}\n\nNode.js v26.0.0\n",
        "Exception in thread \"main\" java.lang.Error: a\n\tat A.f(A.java:1)\n",
    ] {
        assert!(ends_in_trace(&format!("reading\n{trace}")), "{trace}");
        assert!(
            !ends_in_trace(&format!("{trace}skipped that line\n")),
            "{trace}"
        );
    }
    assert!(ends_in_trace(
        "Traceback (most recent call last):\n  File \"a.py\", line 2, in f\nValueError: one\ntwo\n"
    ));
    assert!(!ends_in_trace("error: 3 values are missing\n"));
}
