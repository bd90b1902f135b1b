//! Tests that a simulation neither changes its host nor depends on the shell that starts it.

use std::fs;
use std::path::Path;
use std::process::Output;

use swelkie_store::archive::Archive;
use swelkie_store::report::{Determinism, WarningKind};
use tempfile::TempDir;

use super::virtual_time::{DOCKER, with_denied_syscalls};
use crate::common::runtimes::prepare;
use crate::common::{binary, nodes_directory, plain_command, quote, text};

/// The start of a command that simulates one node.
pub(super) const TEST: &str =
    "swelkie test -w echo --sim --node-count 1 --time-limit 1 --seed 1 --no-report";

/// A directory in which `./own_host.py` and `swelkie` can be run.
pub(super) struct Project(TempDir);

impl Project {
    pub(super) fn new() -> Project {
        let directory = tempfile::tempdir().unwrap();
        let script = "own_host.py";
        fs::copy(
            nodes_directory().join(script),
            directory.path().join(script),
        )
        .unwrap();
        Project(directory)
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    /// Runs a shell script. `$WRAP` is a prefix for its `swelkie` commands.
    pub(super) fn shell(&self, script: &str) -> Output {
        let swelkie = quote(binary());
        plain_command(Path::new("bash"))
            .current_dir(self.path())
            .arg("-c")
            .arg(format!("swelkie() {{ $WRAP {swelkie} \"$@\"; }}; {script}"))
            .output()
            .unwrap()
    }

    /// Runs a shell script that must exit with `status`, and returns its stdout and stderr.
    #[track_caller]
    pub(super) fn expect(&self, status: i32, script: &str) -> String {
        let output = self.shell(script);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(status), "{script}\n{printed}");
        // Long lines are wrapped.
        printed.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Returns the stderr of `node` in the latest run.
    pub(super) fn log(&self, node: &str) -> String {
        let path = format!("store/latest/nodes/{node}.stderr.log");
        fs::read_to_string(self.path().join(path)).unwrap()
    }

    pub(super) fn latest(&self) -> swelkie::Report {
        Archive::open(&self.path().join("store/latest"))
            .unwrap()
            .report
    }

    fn determinism(&self) -> Determinism {
        self.latest().run.virtual_time.unwrap().determinism
    }

    /// Returns `true` if the latest run may not repeat, for a reason other than the restrictions of
    /// the machine on which the tests run.
    fn has_nondeterminism(&self) -> bool {
        self.latest().has_warning(WarningKind::Nondeterminism)
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_cannot_change_or_reach_the_host() {
    // A container denies namespaces.
    assert_host_is_out_of_reach(&["", &format!("./node {DOCKER} --")]);
}

#[test]
#[ignore = "needs user namespaces"]
fn root_of_a_user_namespace_cannot_change_or_reach_the_host() {
    assert_host_is_out_of_reach(&["unshare -Urun"]);
}

/// Asserts that the calls of `host_calls.c` fail in a simulation under each of the `wrappers`.
fn assert_host_is_out_of_reach(wrappers: &[&str]) {
    let project = Project::new();
    let calls = project.path().join("calls");
    fs::rename(&prepare("host_calls.c", project.path())[0], calls).unwrap();
    prepare("deny_syscalls.c", project.path());

    // The host listens on the empty abstract name, unless another test does so already.
    #[cfg(target_os = "linux")]
    let _listener = {
        use std::os::linux::net::SocketAddrExt as _;
        use std::os::unix::net::{SocketAddr, UnixListener};
        UnixListener::bind_addr(&SocketAddr::from_abstract_name("").unwrap())
    };

    for wrapper in wrappers {
        project.shell(&format!(
            "WRAP='{wrapper}' {TEST} --bin ./calls 9>inherited"
        ));

        // Docker denies this family of sockets before the tracer can.
        let log = project.log("n0").replace(
            "vsock: Operation not permitted",
            "vsock: Address family not supported by protocol",
        );
        assert_eq!(
            log,
            "settimeofday: Operation not permitted\n\
             adjtimex: Operation not permitted\n\
             sethostname: Operation not permitted\n\
             reboot: Operation not permitted\n\
             mtu: Operation not permitted\n\
             address: Operation not permitted\n\
             sysctl: Operation not permitted\n\
             descriptor: Bad file descriptor\n\
             vsock: Address family not supported by protocol\n\
             uevent: Protocol not supported\n\
             empty name: Connection refused\n\
             i386: Function not implemented\n",
            "{wrapper}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn volatile_files_are_private_and_survive_only_a_kill() {
    let project = Project::new();
    let is_writable = |path: &&str| rustix::fs::access(*path, rustix::fs::Access::WRITE_OK).is_ok();
    let volatile: Vec<&str> = ["/dev/shm", "/run", "/run/lock"]
        .into_iter()
        .filter(is_writable)
        .collect();
    let private = volatile.join(" ");

    let schedule = "[[fault]]\nkind = 'kill'\ntargets = 'n1'\nat = '100ms'\nfor = '100ms'\n\
                    [[fault]]\nkind = 'power'\ntargets = 'n1'\nat = '500ms'\nfor = '100ms'\n";
    fs::write(project.path().join("faults.toml"), schedule).unwrap();
    let run = format!("{TEST} --node-count 2 --bin ./own_host.py");
    let printed = project.expect(
        0,
        &format!("{run} --faults faults.toml -- files {private} '$TMPDIR'"),
    );
    assert!(
        printed.contains("did not test /dev/shm/swelkie/tmp/"),
        "{printed}"
    );

    let log = project.log("n1");
    let found: Vec<&str> = log
        .lines()
        .filter(|line| line.starts_with("found"))
        .collect();
    assert_eq!(
        found,
        [
            "found $TMPDIR",
            &format!("found {private} $TMPDIR"),
            "found $TMPDIR"
        ]
    );
    for directory in volatile {
        assert!(!Path::new(directory).join("own-host-test.pid").exists());
    }

    project.expect(0, &format!("{run} -- semaphore"));

    // The host's entries may come and go, but not all of them.
    let mut entries = fs::read_dir("/run").unwrap().flatten().peekable();
    assert!(
        entries.peek().is_none()
            || entries.any(|entry| log.contains(&*entry.file_name().to_string_lossy()))
    );

    project.expect(0, &format!("{run} --host-network -- files /dev/shm"));
    assert!(project.log("n1").starts_with("found /dev/shm\n"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn doctor_names_the_directories_that_nodes_share() {
    let printed = doctor_without(DOCKER);
    assert!(printed.contains("/dev/shm, so they find"), "{printed}");
}

#[test]
#[ignore = "needs namespaces"]
fn doctor_names_no_directories_if_nodes_have_their_own() {
    let printed = doctor_without("");
    assert!(printed.starts_with("Simulation works"), "{printed}");
    assert!(!printed.contains("nodes share"), "{printed}");
}

/// Returns the stdout of `swelkie doctor` on a machine that denies the system `calls`.
fn doctor_without(calls: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let mut command = with_denied_syscalls(calls, directory.path());
    text(&command.arg("doctor").output().unwrap().stdout)
}

#[test]
#[ignore = "needs root with CAP_SYS_PTRACE, which Docker withholds"]
fn as_root_server_that_drops_root_can_write_temporary_files() {
    Project::new().expect(
        0,
        &format!("umask 077; {TEST} --bin ./own_host.py -- drop-root"),
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unread_socket_data_beyond_the_queue_limit_is_unknown() {
    let project = Project::new();
    let run = format!("{TEST} --bin ./own_host.py");
    project.expect(0, &format!("{run} --queue-limit 32MiB -- unread"));

    let printed = project.expect(2, &format!("{run} --queue-limit 1MB -- unread"));
    assert!(
        printed.contains("its sockets hold 1100000 unread bytes"),
        "{printed}"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn shell_is_not_an_input() {
    let project = Project::new();
    let run = format!("{TEST} --bin ./own_host.py -- shell");
    project.expect(0, &run);
    let plain = project.log("n0");

    let shell =
        "ulimit -Sn 200; ulimit -s 9000; ulimit -c 0; umask 077; trap '' USR1; export JOB=12345";
    project.expect(0, &format!("{shell}; WRAP=nice {run}"));
    assert_eq!(project.log("n0"), plain);
    assert!(!project.has_nondeterminism());

    // The node sees the same limit, but would run out of files earlier.
    let printed = project.expect(0, &format!("ulimit -n 200; {run}"));
    assert_eq!(project.log("n0"), plain);
    assert!(printed.contains("hard limit on open files"), "{printed}");
    assert_eq!(project.determinism(), Determinism::BestEffort);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_can_change_its_limits() {
    Project::new().expect(0, &format!("{TEST} --bin ./own_host.py -- limits"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn seed_determines_random_devices_ntp_time_and_autobound_names() {
    let project = Project::new();
    let [first, second] = [(); 2].map(|()| {
        project.expect(0, &format!("{TEST} --bin ./own_host.py -- random"));
        project.log("n0")
    });
    assert_eq!(first, second);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn variable_passed_by_name_reaches_the_node_but_not_the_store() {
    let project = Project::new();
    let run = format!("{TEST} --bin ./own_host.py");
    let printed = project.expect(1, &format!("TOKEN=hunter2 {run} -- need TOKEN"));
    assert!(
        printed.contains("if your node works without --sim"),
        "{printed}"
    );
    let printed = project.expect(1, &format!("{run} --env TOKEN -- need TOKEN"));
    assert!(printed.contains("--env TOKEN has no effect"), "{printed}");

    // The second variable is inherited without a flag.
    let secrets = "export TOKEN=hunter2 JAVA_OPTS=hunter2";
    project.expect(0, &format!("{secrets}; {run} --env TOKEN -- need TOKEN"));
    project.expect(
        0,
        &format!("{secrets}; {run} --store java -- need JAVA_OPTS"),
    );
    project.expect(1, "grep -r hunter2 store java");

    project.expect(0, &format!("{secrets}; swelkie replay"));
    let printed = project.expect(1, "TOKEN=other swelkie replay");
    assert!(
        printed.contains("the variable TOKEN may have changed"),
        "{printed}"
    );
    assert!(
        printed.contains("the variable JAVA_OPTS has changed"),
        "{printed}"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn only_an_exit_before_init_ok_suggests_a_missing_variable() {
    let project = Project::new();
    let reply = r#"{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#;
    // The last two nodes fail on `topology`.
    for (script, has_hint) in [
        ("exit 1".to_owned(), true),
        (format!("read a; echo '{reply}'; read a; exit 1"), false),
        (format!("read a; echo '{reply}'; exec sleep 100"), false),
    ] {
        fs::write(project.path().join("node.sh"), &script).unwrap();
        let printed = project.expect(1, &format!("{TEST} -w broadcast --bin sh -- node.sh"));
        let hint = "if your node works without --sim";
        assert_eq!(printed.contains(hint), has_hint, "{script}: {printed}");
    }
}

#[test]
#[ignore = "slow"]
fn every_simulating_command_names_the_dropped_variables_once() {
    let project = Project::new();
    let script = "test $TERM $PASSED $TUNED_MS; exit 1";
    fs::write(project.path().join("node.sh"), script).unwrap();
    let run = |command: &str| {
        let variables = "TERM=a PASSED=a TUNED=a TUNED_MS=hunter2 UNRELATED=a";
        let output = project.shell(&format!("{variables} swelkie {command}"));
        text(&output.stdout) + &text(&output.stderr)
    };

    let warning = "warning: simulated nodes do not inherit TUNED_MS; test with --env TUNED_MS\n";
    let node = "--node-count 1 --seed 1 --env PASSED --bin sh -- node.sh";
    for command in [
        format!("test -w echo --sim --stress-count 2 --no-report {node}"),
        format!("suite glomers/1 --sim --no-report {node}"),
        format!("compare --sim --no-report {node}"),
        format!("hunt -w echo --fail-fast --budget 1 --no-report {node}"),
        format!("doctor audit -w echo {node}"),
        format!("test -w echo --sim --shrink --no-report {node}"),
        "replay".to_owned(),
        "shrink".to_owned(),
    ] {
        let printed = run(&command);
        assert_eq!(printed.matches(warning).count(), 1, "{command}: {printed}");
        assert!(!printed.contains("hunter2"), "{command}: {printed}");
    }
    project.expect(1, "grep -r -e hunter2 -e 'inherit TUNED_MS' store");

    for flags in ["--sim --env TUNED_MS", "--sim --env TUNED_MS=1", ""] {
        let printed = run(&format!("test -w echo {flags} --no-report {node}"));
        assert!(!printed.contains("simulated nodes do not"), "{printed}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn replay_restores_the_environment_or_names_what_has_changed() {
    let project = Project::new();
    let run = format!("{TEST} --bin ./own_host.py -- need GEM_HOME");
    project.expect(0, &format!("mkdir gems; GEM_HOME=$PWD/gems {run}"));
    project.expect(0, "GEM_HOME=/ swelkie replay");

    let printed = project.expect(1, "rmdir gems; GEM_HOME=/ swelkie replay");
    assert!(printed.contains("using the current GEM_HOME"), "{printed}");
    assert!(
        printed.contains("the variable GEM_HOME has changed"),
        "{printed}"
    );

    let printed = project.expect(
        1,
        "mkdir gems; sed -i 's/len(seen)/0/' own_host.py; swelkie replay",
    );
    assert!(
        printed.contains("own_host.py has been modified"),
        "{printed}"
    );
    assert!(!printed.contains("GEM_HOME has changed"), "{printed}");
    assert!(!printed.contains("current GEM_HOME"), "{printed}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn shrink_restores_the_environment() {
    let project = Project::new();
    let node =
        r#"--bin sh -- -c 'test "$RUST_LOG" != fail && exec "$0" need PATH' "$PWD/own_host.py""#;
    project.expect(1, &format!("RUST_LOG=fail {TEST} {node}"));
    project.expect(1, "swelkie shrink");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn merge_names_the_environment_of_a_downloaded_shard() {
    let project = Project::new();
    let shard = "--stress-count 1 --shard 1/1 --store on-ci --bin false";
    project.expect(1, &format!("RUST_LOG=fail {TEST} {shard}"));

    let printed = project.expect(1, "mv on-ci downloaded; swelkie merge downloaded");
    assert!(printed.contains("--env RUST_LOG=fail"), "{printed}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn spin_loop_is_left_at_the_same_point_in_every_run() {
    let project = Project::new();
    prepare("racing/flags.c", project.path());
    let [first, second] = [(); 2].map(|()| {
        project.shell(&format!("{TEST} --bin ./node"));
        assert!(!project.has_nondeterminism());
        project.log("n0")
    });
    assert!(first.len() >= 16 && first == second, "{first} and {second}");
}

#[test]
#[cfg(target_arch = "x86_64")]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn spin_loop_that_counts_is_best_effort() {
    let project = Project::new();
    prepare("racing/flags.c", project.path());
    project.shell(&format!("{TEST} --bin ./node -- count"));
    assert!(project.has_nondeterminism());
    assert_eq!(project.determinism(), Determinism::BestEffort);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn commands_with_several_runs_name_a_shim_once() {
    let project = crate::common::project::Project::new();
    project.write("shims/node", "");
    project.write_node("shims/node", "broken-never-gossip");

    let node = "--sim --node-count 2 --time-limit 1 --seed 1 --no-report --bin shims/node";
    for (command, expected) in [
        (format!("suite glomers/1 {node}"), 1),
        (format!("suite glomers/1 --quiet {node}"), 0),
        (format!("compare {node}"), 1),
        (format!("test -w broadcast --stress-count 2 {node}"), 1),
        (format!("test -w broadcast {node}"), 0),
        ("shrink --budget 1".to_owned(), 1),
        (format!("hunt -w echo --fail-fast --budget 1 {node}"), 1),
        (
            "lab threshold --bin shims/node --vary k=1..2 --node-count 2 --target 50% -- {k}"
                .to_owned(),
            1,
        ),
    ] {
        let run = project.run(&command);
        let notes = run.stderr.matches("version manager's shim").count();
        assert_eq!(notes, expected, "{command}: {run}");
    }
}
