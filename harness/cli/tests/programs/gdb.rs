//! Tests of `swelkie replay --gdb`, with the real gdb.
//!
//! Every session must end with a replay that is identical to the stored run.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use tempfile::TempDir;

use crate::common::{self, nodes_directory, split_words, swelkie, text};

const BUILD_C: &str = "cc -g -pthread -o node \"$NODES\"/debuggee.c";

const PRINT_SYSCALL_RESULT: &str = if cfg!(target_arch = "aarch64") {
    "print $x0"
} else {
    "print $rax"
};

/// A directory with the program `./node`, and a stored run of it.
struct Project(TempDir);

impl Project {
    /// Runs a shell command that builds `./node` from the sources in `$NODES`.
    fn build(command: &str) -> Project {
        let directory = tempfile::tempdir().unwrap();
        let output = Command::new("sh")
            .args(["-c", command])
            .env("NODES", nodes_directory())
            .current_dir(&directory)
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        Project(directory)
    }

    fn write(&self, name: &str, contents: &str) {
        let path = self.0.path().join(name);
        fs::write(&path, contents).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Simulates two nodes with further `options`, and asserts the exit status.
    fn test(&self, options: &str, expected_status: i32) {
        let line = format!(
            "test -w echo --sim --seed 1 --node-count 2 --time-limit 2 --rate 20 --no-report {options}"
        );
        let output = swelkie(self.0.path(), &split_words(&line));
        assert_eq!(
            output.status.code(),
            Some(expected_status),
            "{}{}",
            text(&output.stdout),
            text(&output.stderr)
        );
    }

    /// Starts to replay n1 with further `options`.
    fn replay(&self, options: &[&str]) -> Replay {
        let mut child = common::command(self.0.path(), &["replay", "--node", "n1", "--gdb"])
            .args(options)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        Replay { child, stdout }
    }

    /// Gives `commands` to gdb, asserts that the run has repeated, and returns gdb's output.
    fn debug(&self, options: &[&str], commands: &[&str]) -> String {
        let mut replay = self.replay(options);
        let session = replay.run_gdb(commands);
        let output = replay.finish(0);
        assert!(output.contains("Identical: "), "{output}\n{session}");
        session
    }
}

/// A running `swelkie replay --gdb`.
struct Replay {
    child: Child,
    stdout: BufReader<ChildStdout>,
}

impl Replay {
    /// Waits for the gdb command that the replay prints.
    fn gdb_command(&mut self) -> String {
        let mut lines = self.stdout.by_ref().lines().map(Result::unwrap);
        let command = lines.find(|line| {
            assert!(
                !line.contains("n1 -> "),
                "the node's messages would bury the command"
            );
            line.starts_with("  gdb ")
        });
        command.expect("the replay should print a gdb command")
    }

    /// Runs the printed gdb command with `commands`, and returns gdb's output.
    ///
    /// The node's output must fit into the pipe, because it is not read meanwhile.
    fn run_gdb(&mut self, commands: &[&str]) -> String {
        let script = format!("exec {} -nx -batch \"$@\" 2>&1", self.gdb_command());
        let mut gdb = common::plain_command(Path::new("sh"));
        gdb.args(["-c", &script, "gdb"]).stdin(Stdio::null());
        for command in commands {
            gdb.args(["-ex", command]);
        }
        text(&gdb.output().unwrap().stdout)
    }

    /// Asserts the exit status, and returns the rest of the output.
    fn finish(mut self, expected_status: i32) -> String {
        let mut output = String::new();
        self.stdout.read_to_string(&mut output).unwrap();
        assert_eq!(
            self.child.wait().unwrap().code(),
            Some(expected_status),
            "{output}"
        );
        output
    }
}

/// Asserts that `output` contains the `parts` in this order.
#[track_caller]
fn assert_in_order(output: &str, parts: &[&str]) {
    let mut rest = output;
    for part in parts {
        match rest.split_once(part) {
            Some((_, after)) => rest = after,
            None => panic!("`{part}` is missing or out of order in:\n{output}"),
        }
    }
}

#[test]
#[ignore = "needs gdb"]
fn stops_in_the_failing_request() {
    for build in [
        BUILD_C,
        "cc -g -pthread -static -o node \"$NODES\"/debuggee.c",
    ] {
        let project = Project::build(build);
        project.test("--bin ./node -- wrong", 1);

        let session = project.debug(
            &[],
            &[
                "break reply if echo_count == 3",
                "continue",
                "print request->echo",
                "backtrace",
                "info threads",
                "finish",
                "delete",
                "continue",
            ],
        );
        assert_in_order(
            &session,
            &[
                "Breakpoint 1, reply",
                "$1 = \"wrong",
                "in handle_echo",
                "debuggee.c:",
                "in main",
                "sleep_briefly",
                "exited normally",
            ],
        );
        assert!(!session.contains("warning:"), "{session}");
    }
}

#[test]
#[ignore = "needs gdb"]
fn steps_over_system_calls_and_emulated_instructions() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node", 0);

    let commands = [
        "tbreak *at_syscall",
        "continue",
        "monitor time",
        "stepi",
        "print $pc == after_syscall",
        PRINT_SYSCALL_RESULT,
        "monitor time",
        "break *at_counter",
        "continue",
        "stepi",
        "print $pc == after_counter",
        "delete",
        "continue",
    ];
    let session = project.debug(&["--at", "1"], &commands);
    assert_in_order(
        &session,
        &[
            "\n1.0",
            "$1 = 1",
            "$2 = 0",
            "\n1.1",
            "$3 = 1",
            "exited normally",
        ],
    );
}

#[test]
#[ignore = "needs gdb"]
fn breakpoint_on_a_blocking_call_hides_no_hits_of_other_threads() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node", 0);
    let history = fs::read_to_string(project.0.path().join("store/latest/history.jsonl")).unwrap();
    let requests = history
        .lines()
        .filter(|line| line.contains("\"invoke\"") && line.contains("\"n1\""));

    // gdb steps over the first breakpoint, and the requests arrive while that call blocks.
    let session = project.debug(
        &[],
        &[
            "break *at_syscall",
            "ignore 1 1000",
            "break handle_echo",
            "ignore 2 1000",
            "continue",
            "info breakpoints 2",
        ],
    );
    assert_in_order(
        &session,
        &[&format!("already hit {} times", requests.count())],
    );
}

#[test]
#[ignore = "needs gdb"]
fn real_time_and_writes_do_not_reach_the_node() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node", 0);

    // The watchdog gives up on a thread after 30 ms in the kernel, or after 1 s of computing.
    let session = project.debug(
        &["--at", "500ms"],
        &[
            "break handle_echo",
            "continue",
            "shell sleep 1.5",
            "set var echo_count = 100",
            "print echo_count < 100",
            "call reply(request)",
            "next",
            "detach",
        ],
    );
    assert_in_order(
        &session,
        &["Cannot access memory", "$1 = 1", "action = ", "detached"],
    );
}

#[test]
#[ignore = "needs gdb"]
fn watchpoints_and_breakpoints_do_not_disturb_the_explorer() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node --explore", 0);

    let session = project.debug(
        &[],
        &[
            "watch echo_count",
            "continue",
            "continue",
            "ignore 1 1000",
            "break read_field",
            "ignore 2 1000",
            "continue",
        ],
    );
    assert_in_order(
        &session,
        &["New value = 1", "New value = 2", "exited normally"],
    );
}

#[test]
#[ignore = "needs gdb"]
fn stops_at_a_fatal_signal() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node -- crash", 1);

    let session = project.debug(&[], &["continue", "print echo_count", "continue"]);
    assert_in_order(
        &session,
        &[
            "received signal SIGSEGV",
            "handle_echo",
            "$1 = 3",
            "terminated with signal SIGSEGV",
        ],
    );
}

#[test]
#[ignore = "needs gdb"]
fn infinite_loop_stops_at_ctrl_c_and_at_the_limit() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node -- loop", 2);

    // The loop starts right after the breakpoint, and lasts for seconds.
    let mut replay = project.replay(&[]);
    let interrupt =
        "python import os, threading; threading.Timer(0.2, os.kill, (os.getpid(), 2)).start()";
    let session = replay.run_gdb(&[
        "break handle_echo if echo_count == 2",
        "continue",
        interrupt,
        "continue",
        "kill",
    ]);
    assert_in_order(
        &session,
        &["received signal SIGINT", "handle_echo", "killed"],
    );
    assert!(replay.finish(0).contains("Identical up to"));

    let session = project.debug(&[], &["continue", "print echo_count"]);
    assert_in_order(&session, &["The run ends here", "handle_echo", "$1 = 3"]);
}

#[test]
#[ignore = "needs gdb"]
fn follows_a_wrapper_script_and_a_forked_child() {
    let project = Project::build(BUILD_C);
    project.write("wrapper", "#!/bin/sh\n\"$(dirname \"$0\")/node\" \"$@\"\n");
    project.test("--bin ./wrapper -- fork", 0);

    let session = project.debug(
        &[],
        &[
            "break main",
            "break reply_from_child",
            "continue",
            "continue",
            "print echo_count",
            "continue",
        ],
    );
    assert_in_order(
        &session,
        &[
            "Breakpoint 1, main",
            "Breakpoint 2, reply_from_child",
            "$1 = 3",
            "exited normally",
        ],
    );
}

#[test]
#[ignore = "needs gdb"]
fn breakpoints_survive_a_restart() {
    let project = Project::build(BUILD_C);
    project.write(
        "kill.toml",
        "[[fault]]\nkind = \"kill\"\ntargets = [\"n1\"]\nat = \"500ms\"\nfor = \"500ms\"\n",
    );
    project.test("--bin ./node --faults kill.toml", 0);

    // The library is not loaded yet when the second incarnation starts.
    let session = project.debug(
        &["--at", "200ms"],
        &[
            "break pthread_create",
            "continue",
            "backtrace",
            "print echo_count",
            "continue",
        ],
    );
    assert_in_order(
        &session,
        &[
            "killed by signal 9, and starts again",
            "Breakpoint 1,",
            "in main",
            "$1 = 0",
            "exited normally",
        ],
    );
}

#[test]
#[ignore = "needs gdb"]
fn signal_ends_the_wait_for_gdb() {
    let project = Project::build(BUILD_C);
    project.test("--bin ./node", 0);

    let mut replay = project.replay(&[]);
    replay.gdb_command();
    let pid = rustix::process::Pid::from_child(&replay.child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    replay.finish(130);
}

#[test]
#[ignore = "needs gdb"]
fn debugs_cpp() {
    let project = Project::build("c++ -g -pthread -o node \"$NODES\"/ticking/node.cpp");
    project.test("--bin ./node", 0);

    let session = project.debug(
        &["--at", "1"],
        &[
            "break node.cpp:32",
            "continue",
            "print peers",
            "step",
            "backtrace",
            "delete",
            "continue",
        ],
    );
    assert_in_order(
        &session,
        &[
            "Breakpoint 1, tick",
            "\"n1\"",
            "in tick",
            "std::thread",
            "exited normally",
        ],
    );
}

#[test]
#[ignore = "needs gdb"]
fn stepping_over_a_sync_point_does_not_disturb_the_explorer() {
    let project = Project::build("rustc --edition 2024 -g -o node \"$NODES\"/ticking/node.rs");
    project.test("--bin ./node --explore", 0);

    // The timer prints the result of `tick`, which is one of the program's two sync points.
    let mut commands = vec!["break node::tick"];
    commands.extend(["continue", "finish", "next"].repeat(5));
    commands.extend(["ignore 1 1000", "continue"]);
    let session = project.debug(&[], &commands);
    assert_in_order(&session, &["Breakpoint 1, node::tick", "exited normally"]);
}

#[test]
#[ignore = "needs gdb"]
fn debugs_rust() {
    let project = Project::build("rustc --edition 2024 -g -o node \"$NODES\"/ticking/node.rs");
    project.test("--bin ./node", 0);

    let session = project.debug(
        &["--at", "1"],
        &[
            "break node::tick",
            "continue",
            "next",
            "print *node_id.data_ptr@node_id.length",
            "backtrace",
            "delete",
            "continue",
        ],
    );
    assert_in_order(
        &session,
        &[
            "Breakpoint 1, node::tick",
            "node.rs:",
            "$1 = ",
            "node::main",
            "exited normally",
        ],
    );
}

#[test]
#[ignore = "needs gdb"]
fn debugs_go() {
    for linking in ["internal", "external"] {
        let project = Project::build(&format!(
            "go build -gcflags='-N -l' -ldflags=-linkmode={linking} -o node \"$NODES\"/ticking/node.go"
        ));
        project.test("--bin ./node", 0);

        let session = project.debug(
            &["--at", "1"],
            &[
                "break main.send",
                "continue",
                "next",
                "print 'main.nodeID'",
                "backtrace",
                "delete",
                "continue",
            ],
        );
        assert_in_order(
            &session,
            &[
                "Breakpoint 1, main.send",
                "node.go:",
                "\"n1\"",
                "runtime.goexit",
                "exited normally",
            ],
        );
    }
}
