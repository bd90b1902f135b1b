//! Tests of the sockets of simulated programs, from their system calls to the network.

use std::process::{Command, Stdio};
use std::time::Duration;

use swelkie::RunSpec;
use swelkie_checkers::Validity;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;

use super::unmodeled::{assert_excused, assert_invalid, assert_limit, assert_valid};
use super::virtual_time::{DOCKER, with_denied_syscalls};
use crate::common::{Run, nodes_directory, text, warning_text};

fn simulate(options: &mut RunSpec) {
    options.sim = Some(true);
    options.seed = Some(Seed(1));
    options.rate = Some(Rate::PerSecond(5.0));
    options.time_limit = Some(Duration::from_secs(4));
}

fn simulated(script: &str, args: &[&str]) -> Run {
    Run::script("echo", script, args).nodes(1).with(simulate)
}

fn peers(args: &[&str]) -> Run {
    simulated("socket_peers.py", args)
}

fn log(run: &Run, node: &str) -> String {
    text(&run.bytes(&format!("nodes/{node}.stderr.log")))
}

/// Returns the log of the conformance program on the real loopback interface.
fn native_log() -> String {
    let mut program = Command::new(nodes_directory().join("socket_conformance.py"));
    let output = program.stdin(Stdio::null()).output().unwrap();
    let log = text(&output.stderr);
    assert!(output.status.success(), "{log}");
    log
}

#[track_caller]
fn assert_same_lines(simulated: &str, native: &str) {
    for (number, (simulated, native)) in (1..).zip(simulated.lines().zip(native.lines())) {
        assert_eq!(
            simulated, native,
            "line {number} differs from the native log"
        );
    }
    assert_eq!(simulated, native);
}

#[test]
#[ignore = "slow"]
fn socket_calls_have_the_results_of_linux() {
    let native = native_log();

    let run = simulated("socket_conformance.py", &[]);
    let report = run.report();
    assert_valid(&report);
    assert_same_lines(&log(&run, "n0"), &native);
    let warnings = warning_text(&report);
    assert!(!warnings.contains("real time"), "{warnings}");

    // The same holds without namespaces and `pidfd_getfd`.
    let directory = tempfile::tempdir().unwrap();
    let output = with_denied_syscalls(DOCKER, directory.path())
        .args("test -w echo --sim --node-count 1 --time-limit 1 --no-report --bin".split(' '))
        .arg(nodes_directory().join("socket_conformance.py"))
        .output()
        .unwrap();
    let log = std::fs::read(directory.path().join("store/latest/nodes/n0.stderr.log"));
    assert_same_lines(&text(&log.unwrap()), &native);
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn each_node_is_a_host_of_its_own() {
    let run = peers(&["describe"]).nodes(2);
    let report = run.report();
    assert_valid(&report);
    let warnings = warning_text(&report);
    assert!(warnings.contains("192.0.2.1:80") && warnings.contains("db.example.com"));
    insta::assert_snapshot!(log(&run, "n1"), @r"
    n1 10.0.0.101 n0
    [(1, 'lo'), (2, 'eth0')]
    own address 10.0.0.101
    n1 10.0.0.101
    localhost 127.0.0.1
    IPv6 EAFNOSUPPORT
    outside ENETUNREACH
    lookup unknown host
    ");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn nodes_exchange_streams_and_datagrams_reproducibly() {
    let run = peers(&["exchange"]).nodes(2);
    assert_valid(&run.report());
    insta::assert_snapshot!(log(&run, "n1"), @r"
    sent 1048576
    10.0.0.101 True
    localhost of n0 ECONNREFUSED
    (b'PING', ('10.0.0.100', 7000))
    closed UDP port ECONNREFUSED
    ");

    let journal = run.bytes("messages.jsonl");
    run.report();
    assert!(run.bytes("messages.jsonl") == journal);
}

#[test]
#[ignore = "slow"]
fn faults_end_connections_as_on_real_machines() {
    for (kind, argument, expected) in [
        ("kill", "read", "ended with b''\n"),
        ("kill", "unread", "ended with ECONNRESET\n"),
        ("power", "unread", "ended with ETIMEDOUT\n"),
        ("pause", "read", ""),
    ] {
        let schedule =
            format!("[[fault]]\nkind = '{kind}'\ntargets = ['n0']\nat = '500ms'\nfor = '3s'\n");
        let run = peers(&["hold", argument]).nodes(2).schedule(&schedule);
        assert_ne!(run.report().validity, Validity::Invalid);
        assert_eq!(log(&run, "n1"), expected, "{kind} {argument}");
    }
}

#[test]
#[ignore = "slow"]
fn unreachable_address_excuses_only_a_failure_without_faults() {
    let address = "127.0.0.1:5432 (TCP, on which it never listened)";
    for behavior in ["database", "database_beside_helpers"] {
        let report = peers(&[behavior]).report();
        assert_excused(&report, "crashed", CircumstanceKind::UnreachableAddress);
        let text = &report.anomalies[0].text;
        assert!(text.contains(address), "{text}");
        assert!(
            text.contains("help: if the node starts that server itself"),
            "{text}"
        );
    }

    let late = peers(&["database", "late"]).report();
    assert_valid(&late);
    assert_eq!(warning_text(&late), "");

    let restart = "[[fault]]\nkind = 'restart'\ntargets = ['n0']\nat = '1s'\n";
    let restarted = peers(&["database_until_killed"]).schedule(restart).report();
    assert_invalid(&restarted, "crashed");
    assert!(warning_text(&restarted).contains(address));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unreachable_address_excuses_no_safety_violation() {
    let report = peers(&["telemetry_and_failed_assertion"]).report();
    assert_invalid(&report, "node-assertion");
    assert!(warning_text(&report).contains("203.0.113.7:8125"));
}

#[test]
#[ignore = "slow"]
fn unreachable_address_excuses_no_state_on_which_all_nodes_agree() {
    let report = |mode| {
        let run = Run::script("g-set", "lonely_set.py", &[mode]).nodes(2);
        let run = run.with(simulate);
        run.with(|options| options.recovery = Some(Duration::from_secs(1)))
            .report()
    };
    assert_invalid(&report("drop"), "lost");
    assert_excused(&report("keep"), "lost", CircumstanceKind::UnreachableState);

    // The node that exited may have had the missing element.
    assert_eq!(report("exit").validity, Validity::Unknown);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unreachable_address_excuses_no_exit_of_another_node() {
    let report = peers(&["telemetry_or_exit"]).nodes(2).report();
    assert_invalid(&report, "crashed");
    assert!(warning_text(&report).contains("n0 tried to reach"));
}

#[test]
#[ignore = "slow"]
fn node_that_hangs_while_a_peer_is_gone_is_never_valid() {
    let schedule = "[[fault]]\nkind = 'kill'\ntargets = ['n0']\nat = '1s'\nforever = true\n\
                    [[fault]]\nkind = 'restart'\ntargets = ['n1']\nat = '2s'\n";

    // The third node works, so the workload alone would be valid.
    let run = peers(&["hang_on_restart", "greet"]).nodes(3);
    let stranded = run.schedule(schedule).report();
    assert_excused(&stranded, "init-timeout", CircumstanceKind::PeerDown);

    // A socket that has never had any traffic is no excuse.
    let run = peers(&["hang_on_restart"]).nodes(2);
    assert_invalid(&run.schedule(schedule).report(), "init-timeout");
}

#[test]
#[ignore = "slow"]
fn failed_run_names_the_port_that_peers_could_not_reach() {
    for (argument, reason) in [
        ("localhost", "the server listened only on localhost"),
        ("nowhere", "nothing ever listened"),
    ] {
        let report = peers(&["wait_for_n0", argument]).nodes(2).report();
        assert_invalid(&report, "init-timeout");

        let warnings = warning_text(&report);
        let expected = format!("n0:7000 (TCP), where {reason}");
        assert!(warnings.contains(&expected), "{warnings}");
    }
}

#[test]
fn live_crash_on_a_shared_port_suggests_simulation() {
    let run = peers(&["listen_on_the_host"]).with(|options| options.sim = Some(false));
    let report = run.report();
    assert_invalid(&report, "crashed");
    assert!(report.anomalies[0].text.contains("only with --sim"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn lost_value_lists_the_faults_since_it_was_added() {
    for (start, heading) in [("3s", "Faults between"), ("0s", "last earlier fault")] {
        let schedule =
            format!("[[fault]]\nkind = 'pause'\ntargets = ['n0']\nat = '{start}'\nfor = '1ms'\n");
        let run = Run::script("g-set", "socket_peers.py", &["greet"]).with(simulate);
        let report = run.nodes(2).schedule(&schedule).report();
        assert_invalid(&report, "lost");

        let mut texts = report.anomalies.iter().map(|anomaly| &anomaly.text);
        assert!(texts.any(|text| text.contains(heading) && text.contains("pause n0")));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn reset_breaks_a_connection() {
    let schedule = "[[fault]]\nkind = 'reset'\nmatch = { port = 7000 }\nat = '1s'\n";
    let run = peers(&["hold", "read"]).nodes(2).schedule(schedule);
    assert_eq!(run.report().faults[0].describe_affected(), "1 connection");
    assert_eq!(log(&run, "n1"), "ended with ECONNRESET\n");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn real_usage_of_memory_and_disk_is_hidden() {
    let [small, large] = ["1000", "30000000"].map(|bytes| {
        let run = peers(&["usage", bytes]);
        assert_valid(&run.report());
        log(&run, "n0")
    });
    assert_eq!(small, large);
    assert!(small.ends_with("free GiB 192\n"), "{small}");
}

#[test]
#[cfg(target_os = "linux")]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn abstract_socket_names_are_private_to_a_node() {
    use std::os::linux::net::SocketAddrExt as _;
    use std::os::unix::net::{SocketAddr, UnixListener};

    let name = format!("swelkie-test-{}", std::process::id());
    let address = SocketAddr::from_abstract_name(&name).unwrap();
    let _taken = UnixListener::bind_addr(&address).unwrap();
    assert_valid(&peers(&["abstract", &name]).nodes(2).report());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn small_write_to_a_full_unix_socket_waits_in_virtual_time() {
    let run = peers(&["full_unix_socket"]);
    assert_valid(&run.report());
    assert_eq!(log(&run, "n0"), "1000000 2\n");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn system_v_objects_are_private_wherever_pids_are() {
    let run = peers(&["namespaces"]);
    assert_valid(&run.report());

    let namespaces = log(&run, "n0");
    let [shares_pids, shares_objects] = ["pid", "ipc"].map(|kind| {
        let own = std::fs::read_link(format!("/proc/self/ns/{kind}")).unwrap();
        namespaces.contains(own.to_str().unwrap())
    });
    assert_eq!(shares_objects, shares_pids);
}

#[test]
#[ignore = "slow"]
fn unmodeled_sockets_are_a_limit_of_the_simulator() {
    assert_limit(&peers(&["raw"]).report(), "`socket(AF_PACKET)`");
    assert_limit(&peers(&["ipv6"]).report(), "`socket(AF_INET6)`");
    assert_limit(&peers(&["hang_after_ipv6"]).report(), "`socket(AF_INET6)`");
    assert_limit(&peers(&["list_sockets"]).report(), "NETLINK_SOCK_DIAG");
    assert_invalid(&peers(&["crash_after_ipv6"]).report(), "crashed");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn failure_of_a_server_is_not_blamed_on_the_simulator() {
    assert_invalid(&peers(&["poll_crashing_server"]).report(), "crashed");
    assert_invalid(&peers(&["connect_to_crashed_server"]).report(), "crashed");
    assert_invalid(&peers(&["tolerate_ipv6_and_hang"]).report(), "init-timeout");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn limit_of_a_server_shows_its_log_but_no_live_command() {
    let report = peers(&["retry_ipv6"]).report();
    assert_limit(&report, "`socket(AF_INET6)`");
    assert_limit(&report, "still no IPv6");
    assert_eq!(report.run.live_command, None);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn any_user_can_force_the_size_of_a_buffer() {
    assert_valid(&peers(&["force_buffer"]).report());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn duplicate_follows_a_receive_on_a_closed_descriptor() {
    assert_valid(&peers(&["close_during_receive"]).report());
}
