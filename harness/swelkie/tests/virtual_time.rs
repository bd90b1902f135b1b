//! Programs of any kind in virtual time: `--sim --bin`.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use swelkie::options::{Binary, Target};
use swelkie_checkers::Validity;
use swelkie_store::archive::Archive;

use crate::common::runtimes::{TICKING, prepare};
use crate::common::{Run, eventually, nodes_directory, program, story, swelkie, text};

/// Plays three virtual seconds; gives the bytes of history, messages and schedule.
fn play(node: &[String], store: &Path) -> Vec<Vec<u8>> {
    let mut command = program();
    let run = "test -w echo --sim --node-count 3 --time-limit 3 --rate 20 --latency 10 --seed 7 \
               --nemesis partition,kill,pause --nemesis-interval 0.7 --no-report";
    command.args(run.split(' ')).arg("--store").arg(store);
    command
        .arg("--bin")
        .arg(&node[0])
        .arg("--")
        .args(&node[1..]);
    let output = command.output().expect("the program runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "{node:?}: {text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(!text.contains("another time"), "{node:?}: {text}");
    let file = |name| std::fs::read(store.join("latest").join(name)).expect("a file of the run");
    ["history.jsonl", "messages.jsonl", "faults.toml"]
        .map(file)
        .into()
}

/// Plays a runtime's node so often.
fn repeats(source: &str, turns: usize, required: bool) {
    let directory = tempfile::tempdir().expect("a directory");
    let Some(node) = prepare(&format!("ticking/{source}"), directory.path()) else {
        return assert!(!required, "{source} has no runtime");
    };
    let play = |turn: usize| play(&node, &directory.path().join(turn.to_string()));
    let first = play(0);
    assert!(
        (1..turns).all(|turn| play(turn) == first),
        "{node:?} differs from run to run"
    );
    let ticks = text(&first[1]).matches("\"tick\"").count();
    assert!(ticks > 20, "{node:?}: {ticks} ticks");
}

/// All at once: each has a busy machine.
fn all_repeat(sources: &[&str], turns: usize, required: bool) {
    std::thread::scope(|scope| {
        for source in sources {
            scope.spawn(move || repeats(source, turns, required));
        }
    });
}

#[test]
fn the_same_seed_gives_the_same_bytes_in_every_runtime_under_faults() {
    all_repeat(&["node.c", "node.rs", "threads.py", "tasks.py"], 2, true);
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl and Node.js")]
fn perl_and_javascript_nodes_are_deterministic_under_faults() {
    all_repeat(&["node.pl", "node.js"], 2, true);
}

#[test]
#[ignore = "takes minutes, and compilers that not everybody has"]
fn the_same_seed_gives_the_same_bytes_ten_times_and_in_heavier_runtimes_too() {
    all_repeat(&TICKING, 10, false);
}

#[test]
fn programs_see_a_fixed_machine_and_the_run_says_how_far_that_went() {
    let directory = tempfile::tempdir().expect("a directory");
    prepare("curious.c", directory.path()).expect("a C compiler");
    let run = |seed| {
        let line =
            format!("test -w echo --sim --node-count 1 --no-report --seed {seed} --bin ./node");
        let told = swelkie(directory.path(), &line.split(' ').collect::<Vec<_>>());
        let log = directory.path().join("store/latest/nodes/n0.stderr.log");
        (
            text(&told.stdout),
            std::fs::read_to_string(log).expect("a log"),
        )
    };
    let (told, seen) = run(1);
    assert!(
        seen.contains("localhost, 4 processors\nMemTotal: 8388608 kB\n0.00 "),
        "{seen}"
    );
    assert!(seen == run(1).1 && seen != run(2).1, "{seen}");
    let hidden = seen.contains("model 306c3, rdrand 0");
    assert!(
        told.contains(if hidden {
            " exact: "
        } else {
            " reproducible on this machine "
        }),
        "{told}"
    );
}

#[test]
fn a_node_as_a_program_does_what_it_does_built_in_and_the_same_in_a_sweep_on_any_number_of_cores() {
    let [built_in, one, several] = ["--builtin flood", "--jobs 1 --bin ./s node flood", "--jobs 3 --bin ./s node flood"].map(|how| {
        let place = tempfile::tempdir().expect("a directory");
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_swelkie"), place.path().join("s")).expect("a link");
        let line = format!("test -w broadcast --sim --time-limit 3 --latency 20 --no-report --keep all --seed 1 --stress-count 3 {how}");
        let told = swelkie(place.path(), &line.split(' ').collect::<Vec<_>>());
        assert!(told.status.success(), "{told:?}");
        let runs = place.path().join("store/broadcast").read_dir().expect("runs").flatten();
        let runs = runs.map(|run| {
            let report = Archive::open(&run.path()).expect("a run").report;
            let figures = ["ops.ok", "net.servers.msgs", "net.servers.bytes", "broadcast.stable-count"];
            let figures = figures.map(|name| report.metrics.get(name).expect(name).as_f64());
            let messages = std::fs::read(run.path().join("messages.jsonl")).expect("messages");
            (report.plan.seed, (figures, messages))
        });
        runs.collect::<std::collections::BTreeMap<_, _>>()
    });
    assert!(one.len() == 3 && one == several);
    for (seed, (figures, _)) in one {
        assert_eq!(figures, built_in[&seed].0, "seed {seed}");
    }
}

/// A script of `tests/nodes` in virtual time, for ten seconds.
fn simulated(workload: &str, script: &str, arguments: &[&str]) -> Run {
    Run::script(workload, script, arguments)
        .nodes(1)
        .with(|options| {
            options.sim = true;
            options.time_limit = Duration::from_secs(10);
            options.seed = swelkie_protocol::Seed(1);
        })
}

/// Something that a node does without end, and how the run tells it.
fn unending(what: &str, kind: &str) -> Vec<u8> {
    let run = simulated("echo", "unending.pl", &[what])
        .with(|options| options.time_limit = Duration::from_secs(2));
    let report = run.report();
    assert_eq!(report.validity, Validity::Invalid, "{what}");
    let first = &report.anomalies[0];
    assert!(
        first.kind == kind && first.text.starts_with("n0 "),
        "{what}{}",
        story(&report)
    );
    run.bytes("messages.jsonl")
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn what_a_node_does_without_end_ends_the_run_and_it_is_named() {
    unending("computes", "overload");
    unending("reads", "unresponsive");
    let [one, other] = [0, 1].map(|_| unending("writes", "unresponsive"));
    assert!(one == other, "another time it is otherwise");
}

#[test]
#[ignore = "takes half a minute"]
fn whatever_else_a_node_does_without_end_ends_the_run_too() {
    for what in ["polls", "logs", "forks"] {
        unending(what, "unresponsive");
    }
    unending("keeps", "overload");
}

/// Java does it for every program, and so does whoever calls `srand(time())`: nodes that began at the same moment
/// would give out the same ids and want to be leader at the same time, with every seed.
#[test]
fn programs_that_seed_their_random_numbers_with_the_time_draw_other_ones_in_each_node_and_run() {
    let histories = [1, 2].map(|seed| {
        let run = simulated("unique-ids", "dice.py", &[])
            .nodes(5)
            .with(|options| options.seed = swelkie_protocol::Seed(seed));
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
        run.bytes("history.jsonl")
    });
    let ids = histories.map(|history| {
        let lines = String::from_utf8(history).expect("text");
        let operations = lines
            .lines()
            .map(|line| serde_json::from_str(line).expect("JSON"));
        let ids = operations.filter_map(|operation: serde_json::Value| operation["value"].as_u64());
        ids.collect::<std::collections::BTreeSet<_>>()
    });
    assert!(!ids[0].is_empty() && ids[0].is_disjoint(&ids[1]));
}

#[test]
fn a_power_failure_takes_what_a_node_has_not_synced_and_a_kill_does_not() {
    for (fault, arguments, valid) in [
        ("kind = \"kill\"", &[][..], true),
        ("kind = \"power\"", &[][..], false),
        ("kind = \"kill\"\npower = true", &[][..], false),
        ("kind = \"power\"", &["sync"][..], true),
        ("kind = \"power\"", &["O_SYNC"][..], true),
        // It is the descriptor that syncs, not the file.
        ("kind = \"power\"", &["once"][..], false),
    ] {
        let schedule = format!("[[fault]]\n{fault}\ntargets = \"n0\"\nat = \"5s\"\nfor = \"1s\"\n");
        let run = simulated("broadcast", "diary.py", arguments).schedule(&schedule);
        let report = run.report();
        let expected = if valid {
            Validity::Valid
        } else {
            Validity::Invalid
        };
        assert_eq!(report.validity, expected, "{schedule}{}", story(&report));
    }
}

#[test]
fn a_clock_that_is_ahead_ends_what_lasts_by_the_time_of_day_and_is_right_again_afterwards() {
    let answered = |schedule: &str| {
        let run = simulated("echo", "lease.py", &[]).schedule(schedule);
        run.report()
            .metrics
            .get("ops.ok")
            .map_or(0.0, swelkie_checkers::Metric::as_f64)
    };
    let whole = answered("");
    let fault =
        "[[fault]]\nkind = \"clock\"\ntargets = \"n0\"\nat = \"2s\"\nfor = \"3s\"\nahead = ";
    // From 2 s to 5 s the lease of 8 s is over.
    let ahead = answered(&format!("{fault}\"7s\""));
    let share = ahead / whole;
    assert!((0.5..0.75).contains(&share), "{ahead} of {whole}");
    // Twice as fast, what ends at 8 s ends at 5 s.
    let fast = answered(&format!("{fault}\"0s\"\ndrift = \"100%\""));
    let share = fast / whole;
    assert!((0.5..0.75).contains(&share), "{fast} of {whole}");
}

#[test]
fn a_race_that_runs_hide_is_found_by_exploring_and_repeats_from_its_seed() {
    race("racing/race.c").expect("a C compiler");
}

#[test]
#[ignore = "takes minutes, and compilers that not everybody has"]
fn races_are_found_in_cpp_go_and_java_too() {
    for source in ["racing/race.cpp", "racing/race.go", "racing/Node.java"] {
        println!("{source}: seed {:?}", race(source));
    }
}

/// The first seed that shows a node's race; none if its runtime is not here.
fn race(source: &str) -> Option<u64> {
    let directory = tempfile::tempdir().expect("a directory");
    let node = prepare(source, directory.path())?;
    let lost = |seed: u64, explore: bool| {
        let target = Target::Binary(Binary {
            program: (&node[0]).into(),
            args: node[1..].iter().map(Into::into).collect(),
            ..Binary::default()
        });
        let run = Run::new("broadcast", target).nodes(1).with(|options| {
            options.sim = true;
            options.explore = explore;
            options.time_limit = Duration::from_secs(5);
            options.rate = swelkie_engine::Rate::PerSecond(100.0);
            options.concurrency = Some(swelkie::options::Concurrency::Clients(10));
            options.seed = swelkie_protocol::Seed(seed);
        });
        run.report().validity == Validity::Invalid
    };
    let found = (1..100)
        .find(|&seed| lost(seed, true))
        .expect("within 100 seeds");
    assert!(lost(found, true) && !lost(found, false));
    Some(found)
}

/// Natively it takes a processor for itself, and is right all the same.
#[test]
fn a_thread_that_looks_at_memory_until_another_one_writes_is_not_in_the_way() {
    let directory = tempfile::tempdir().expect("a directory");
    let node = prepare("racing/polling.c", directory.path());
    let node = node.expect("a C compiler");
    let stores = ["one", "other"].map(|store| directory.path().join(store));
    let [one, other] = stores.map(|store| play(&node, &store));
    assert!(one == other, "it differs from run to run");
}

#[test]
fn what_only_programs_in_virtual_time_can_have_is_refused_for_others() {
    for line in [
        "--builtin flood --sim --nemesis power",
        "--bin true --nemesis clock",
        "--bin true --explore",
    ] {
        let output = program()
            .args(["test", "-w", "broadcast"])
            .args(line.split(' '))
            .output();
        let output = output.expect("the program runs");
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(254) && told.contains("--sim and --bin"),
            "{line}: {told}"
        );
    }
}

/// `swelkie` where these system calls are refused.
fn refused(calls: &str, directory: &Path) -> Command {
    let wrapper = prepare("refusing.c", directory).expect("a C compiler");
    let mut command = Command::new(&wrapper[0]);
    command
        .args(calls.split(' '))
        .args(["--", env!("CARGO_BIN_EXE_swelkie")]);
    command.current_dir(directory);
    command
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn a_container_that_forbids_namespaces_and_a_look_at_descriptors_gives_the_same_bytes_and_is_named()
{
    // unshare, mount, pidfd_getfd, process_vm_readv and _writev: so does Docker unless it is told otherwise.
    const DOCKER: &str = "272 165 438 310 311";
    let directory = tempfile::tempdir().expect("a directory");
    let node = nodes_directory().join("ticking/node.pl");
    let run =
        "test -w echo --sim --node-count 3 --time-limit 3 --latency 10 --seed 7 --no-report --bin";
    let play = |store: &str| {
        let mut command = refused(DOCKER, directory.path());
        let output = command
            .args(run.split(' '))
            .arg(&node)
            .args(["--store", store])
            .output();
        let output = output.expect("it runs");
        let told = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(
            output.status.success() && told.contains("process numbers"),
            "{told}"
        );
        std::fs::read(directory.path().join(store).join("latest/messages.jsonl")).expect("messages")
    };
    assert!(play("one") == play("other"));
}

#[test]
fn the_doctor_says_what_a_machine_allows_and_what_would_allow_more() {
    let directory = tempfile::tempdir().expect("a directory");
    // Nothing in particular, namespaces, fixed addresses, ptrace.
    for (calls, status, words) in [
        ("9999", 0, "the same seed gives the same bytes"),
        ("272", 1, "seccomp=unconfined"),
        ("135", 1, "Level virtual"),
        ("101", 255, "--cap-add SYS_PTRACE"),
    ] {
        let output = refused(calls, directory.path())
            .arg("doctor")
            .output()
            .expect("it runs");
        let told = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.code() == Some(status) && told.contains(words),
            "{calls}: {told}"
        );
    }
}

/// Runtimes do it behind their user's back, to see whether there is a newer version.
#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn who_asks_a_server_is_told_that_another_time_it_may_answer_otherwise() {
    let script = "IO::Socket::INET->new('127.0.0.1:9')";
    let run = [
        "test",
        "-w",
        "echo",
        "--sim",
        "--no-store",
        "--node-count",
        "1",
    ];
    let output = program()
        .args(run)
        .args(["--bin", "perl", "--", "-MIO::Socket::INET", "-e", script])
        .output()
        .expect("it runs");
    let told = String::from_utf8_lossy(&output.stdout);
    let words = "something else another time: a program connected to 127.0.0.1:9 (1 time)";
    assert!(told.contains(words), "{told}");
}

#[test]
fn an_audit_names_the_file_that_a_program_keeps_from_run_to_run() {
    let directory = tempfile::tempdir().expect("a directory");
    let cache = directory.path().join("cache");
    let script = format!(
        "sleep 0.1; test -e {0} && cat {0}; echo known > {0}; cat",
        cache.display()
    );
    let audit = |script: &str| {
        let run = [
            "doctor",
            "audit",
            "--node-count",
            "1",
            "--time-limit",
            "1",
            "--bin",
            "sh",
            "--",
            "-c",
            script,
        ];
        let output = program().args(run).output().expect("it runs");
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stdout).into_owned(),
        )
    };
    let (status, told) = audit(&script);
    let file = cache.to_str().expect("text");
    assert!(
        status == Some(1) && told.contains("the second time") && told.contains(file),
        "{told}"
    );
    // Equally long both times, so that no call differs.
    let (status, told) = audit(&format!(
        r#"read -r old < {file}; echo newer > {file}; echo '{{"src":"n0","dest":"n0","body":{{"type":"'$old'"}}}}'; sleep 99"#
    ));
    assert!(
        status == Some(1) && told.contains("a message differs") && told.contains("newer"),
        "{told}"
    );
    let (status, told) = audit("cat");
    assert!(
        status == Some(0) && told.contains("does the same again"),
        "{told}"
    );
}

#[test]
fn a_harness_that_is_killed_leaves_no_traced_process() {
    let directory = tempfile::tempdir().expect("a directory");
    let mark = directory.path().to_str().expect("text");
    let living = || {
        let table = std::fs::read_dir("/proc")
            .expect("a process table")
            .flatten();
        let lines = table.filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok());
        lines
            .filter(|line| String::from_utf8_lossy(line).contains(mark))
            .count()
    };
    let mut command = program();
    let run = "test -w echo --sim --node-count 3 --time-limit 1000000 --bin python3 --";
    command
        .args(run.split(' '))
        .arg(nodes_directory().join("ticking/threads.py"))
        .arg(mark);
    let command = command
        .current_dir(directory.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut harness = command.spawn().expect("the program runs");
    // The harness itself has the mark in its arguments, too.
    eventually("the nodes run", || living() >= 4);
    harness.kill().expect("it runs");
    harness.wait().expect("it has ended");
    eventually("nobody is left", || living() == 0);
}
