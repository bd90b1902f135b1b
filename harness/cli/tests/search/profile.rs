//! Tests of what `swelkie hunt` measures about a node, which it logs before it draws any run.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Duration;

use regex_lite::Regex;
use rustix::process::{Pid, Signal, kill_process};

use crate::common::project::Project;
use crate::common::{command, example, quote, split_words};

/// The line in which a hunt has logged its profile.
#[derive(Debug)]
struct Profile(String);

impl Profile {
    /// Starts a hunt, and interrupts it as soon as it has profiled the node.
    fn measure(flags: &str) -> Profile {
        Profile::measure_with_seed(flags, 0)
    }

    fn measure_with_seed(flags: &str, seed: u64) -> Profile {
        let directory = tempfile::tempdir().unwrap();
        let line = format!("hunt --jobs 1 {flags}");
        let mut hunt = command(directory.path(), &split_words(&line))
            .env("RUST_LOG", "swelkie_search::profile=info")
            .env("SWELKIE_TEST_PROFILE_SEED", seed.to_string())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();

        let mut log = Vec::new();
        let mut profile = None;
        for line in BufReader::new(hunt.stderr.take().unwrap()).lines() {
            let line = line.unwrap();
            if line.contains("profiling finished") {
                kill_process(Pid::from_child(&hunt), Signal::INT).unwrap();
                profile = Some(Profile(line));
            } else {
                log.push(line);
            }
        }
        hunt.wait().unwrap();
        profile.unwrap_or_else(|| panic!("the hunt logged no profile: {log:#?}"))
    }

    /// Returns the text of a field, which is a number, a duration, a flag or a map.
    fn field(&self, name: &str) -> &str {
        let pattern = Regex::new(&format!(r" {name}: (\{{[^}}]*\}}|[^, ]+)")).unwrap();
        let field = pattern.captures(&self.0).expect(&self.0);
        field.get(1).unwrap().as_str()
    }

    fn duration(&self, name: &str) -> Duration {
        humantime::parse_duration(self.field(name)).expect(&self.0)
    }

    /// Returns the entry for a type of message in a field that is a map.
    fn entry(&self, name: &str, message_type: &str) -> Option<&str> {
        let (_, rest) = self
            .field(name)
            .split_once(&format!("{message_type:?}): "))?;
        rest.split([',', '}']).next()
    }
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
#[ignore = "slow"]
fn time_scale_follows_the_election_timeout() {
    for timeout in [200, 2000, 12_000].map(millis) {
        let profile = Profile::measure(&format!("-w lin-kv --builtin raft:election={timeout:?}"));
        let ratio = profile.duration("time_scale").div_duration_f64(timeout);
        assert!((0.8..2.0).contains(&ratio), "{timeout:?}: {profile:?}");
        assert_eq!(profile.field("has_failover"), "true");
        assert!(profile.duration("startup_time") >= timeout, "{profile:?}");

        let count = |kind| -> u64 {
            profile
                .entry("peer_messages", kind)
                .unwrap()
                .parse()
                .unwrap()
        };
        assert!(25 * count("vote") <= count("append"), "{profile:?}");
        assert_eq!(profile.entry("roles", "vote"), Some("Response"));
        assert_eq!(profile.entry("roles", "candidacy"), Some("Request"));
    }
}

#[test]
#[ignore = "slow"]
fn messages_that_carry_the_whole_database_grow() {
    for (node, expected) in [
        ("txn-list-append --builtin txn", "true"),
        // The final reads of this node are repeated, because appends are missing.
        ("txn-list-append --builtin broken-lost-update", "true"),
        ("lin-kv --builtin raft", "false"),
    ] {
        let profile = Profile::measure(&format!("-w {node}"));
        assert_eq!(profile.field("has_growing_messages"), expected, "{node}");
    }
}

#[test]
#[cfg(has_tracer)]
#[ignore = "slow"]
fn failover_that_outlasts_the_first_pauses_is_measured() {
    // The heartbeats of this node suggest a failover within 3 s, but it takes 5 s.
    let node = crate::common::nodes_directory().join("slow_failover.py");
    let profile = Profile::measure(&format!("-w echo --bin {}", quote(node)));
    assert_eq!(profile.field("has_failover"), "true");
    assert!(profile.duration("time_scale") > millis(3000), "{profile:?}");
}

#[test]
fn profile_includes_the_delays_of_the_users_schedule_but_not_its_faults() {
    let schedule = r#"
        network.latency = "300ms"
        network.loss = "100%"
        network.link = [{ from = "n0", slow = "100ms" }, { from = "n1", loss = "100%" }]
        fault = [{ kind = "partition", targets = "n2" }]
    "#;
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, schedule).unwrap();

    let profile = Profile::measure(&format!(
        "-w broadcast --builtin flood-retry --node-count 3 --faults {}",
        quote(file.path())
    ));
    assert_eq!(profile.duration("scheduled_latency"), millis(400));
    assert!(
        profile.duration("recovery_time") >= millis(300),
        "{profile:?}"
    );
}

#[test]
#[ignore = "slow"]
fn failover_is_measured_with_any_outage_that_the_user_allows() {
    for kind in ["partition", "loss", "one-way", "hold", "kill", "stop"] {
        let profile = Profile::measure(&format!("-w lin-kv --builtin raft --nemesis {kind}"));
        assert_eq!(profile.field("has_failover"), "true", "{kind}");
    }
}

#[test]
#[ignore = "slow"]
fn hunt_injects_only_the_kinds_of_fault_that_the_user_allows() {
    let started = Regex::new(r#"summary="([a-z-]+) "#).unwrap();
    for kind in ["pause", "partition", "loss", "kill", "restart", "slow"] {
        let hunt = Project::new().run(&format!(
            "hunt -v -w broadcast --builtin flood-retry --nemesis {kind} --stress-count 1 --seed 1"
        ));
        let faults = started.captures_iter(&hunt.stderr);
        let kinds = BTreeSet::from_iter(faults.map(|fault| fault[1].to_owned()));
        assert_eq!(Vec::from_iter(kinds), [kind]);
    }
}

#[test]
fn node_without_timers_has_the_default_scale() {
    let profile = Profile::measure("-w broadcast --builtin flood");
    assert_eq!(profile.duration("time_scale"), millis(200));
    assert_eq!(profile.duration("startup_time"), Duration::ZERO);
    assert_eq!(profile.field("has_failover"), "false");

    let replies = profile.field("replies").split('"').skip(1).step_by(2);
    assert!(replies.eq(["broadcast_ok", "read_ok"]), "{profile:?}");
}

#[test]
#[ignore = "slow"]
fn live_profile_measures_the_recovery_time() {
    let profile = Profile::measure(
        "-w broadcast --builtin flood-retry:retry=1s --live --node-count 2 --time-limit 500ms \
         --rate 200 --agreement 0",
    );
    assert!(!profile.duration("recovery_time").is_zero(), "{profile:?}");
}

#[test]
#[ignore = "slow"]
fn quick_failover_is_noticed() {
    // The election timeout is between 75 and 150 ms.
    let flags = format!(
        "-w lin-kv --bin {} -- read-index 0.5",
        quote(example("buggy_raft"))
    );
    for seed in 0..3 {
        let profile = Profile::measure_with_seed(&flags, seed);
        assert_eq!(profile.field("has_failover"), "true", "{seed}");
    }
}

#[test]
#[ignore = "nightly"]
fn nightly_luck_decides_no_property_of_a_profile() {
    const DECISIONS: [&str; 8] = [
        "has_failover",
        "rejects_requests",
        "has_growing_messages",
        "has_peer_traffic",
        "has_connections",
        "is_diskless",
        "uses_sockets",
        "is_valid",
    ];

    let [raft, paxos, log] =
        ["buggy_raft", "buggy_paxos", "buggy_log"].map(|name| quote(example(name)));
    for (flags, has_failover) in [
        (format!("-w lin-kv --bin {raft} -- log-reads"), true),
        (format!("-w lin-kv --bin {raft} -- read-index 0.5"), true),
        (format!("-w lin-kv --bin {paxos} -- correct"), false),
        (format!("-w kafka --bin {log} -- correct"), true),
        ("-w lin-kv --builtin raft".to_owned(), true),
        ("-w lin-kv --builtin lin-kv-proxy".to_owned(), false),
        ("-w txn-list-append --builtin txn".to_owned(), false),
        ("-w g-counter --builtin g-counter".to_owned(), false),
        ("-w broadcast --builtin flood-retry".to_owned(), false),
        ("-w broadcast --builtin set-hash".to_owned(), false),
    ] {
        let first = Profile::measure(&flags);
        assert_eq!(
            first.field("has_failover"),
            has_failover.to_string(),
            "{flags}"
        );
        for seed in 1..20 {
            let profile = Profile::measure_with_seed(&flags, seed);
            for name in DECISIONS {
                // A hunt uses this property only for transactions.
                if name == "has_growing_messages" && !flags.starts_with("-w txn") {
                    continue;
                }
                assert_eq!(
                    profile.field(name),
                    first.field(name),
                    "{name} of `{flags}` with seed {seed}"
                );
            }
        }
    }
}
