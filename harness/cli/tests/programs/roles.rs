//! Tests of nodes with roles, and of `--restart`.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::common::project::{Finished, Project};

/// A database with two stateless copies of a service in front of it.
const TIERS: &str = "-w lin-kv --sim --nodes db,web1,web2 --role web=web1,web2 --frontends web \
    --server db=./db.sh --server web=./web.sh --bin ./adapter.py --rate 10 --seed 1 --no-report";

/// Creates the programs of [`TIERS`]. The service first runs the shell commands `prelude`, which can
/// set `$database`, or start the server themselves with `$serve`.
fn tiers(prelude: &str) -> Project {
    let project = Project::new();
    let created = project.run("new . --server");
    assert_eq!(created.status, 0, "{created}");

    let start = |prelude| {
        format!(
            r#"database=db serve="python3 $(dirname "$0")/example_server.py $SWELKIE_NODE"
            {prelude}
            exec $serve $database"#
        )
    };
    project.write_script("db.sh", &start("cat initial"));
    project.write_script("web.sh", &start(prelude));
    project
}

fn simulate(project: &Project, faults: &str, arguments: &str) -> Finished {
    project.write("faults.toml", &format!("fault = [{faults}]"));
    project.run(&format!("test {TIERS} --faults faults.toml {arguments}"))
}

fn results(project: &Project) -> Value {
    serde_json::from_str(&project.read("store/latest/results.json")).unwrap()
}

#[test]
#[ignore = "slow"]
fn each_role_has_its_own_program_and_data_and_only_frontends_have_clients() {
    let project = tiers("ls");
    project.write("data/initial", "the data\n");
    let kill = r#"{ kind = "kill", targets = "web", at = "1s", for = "200ms" }"#;
    let run = simulate(&project, kill, "--initial-data db=data --time-limit 2");
    assert_eq!(run.status, 0, "{run}");

    let log = |host| project.read(&format!("store/latest/nodes/{host}.stderr.log"));
    assert_eq!(log("db"), "the data\ndb is listening on port 7000\n");
    assert_eq!(log("web1"), "web1 is listening on port 7000\n".repeat(2));

    let has_adapter = |node| {
        let log = format!("store/latest/nodes/{node}-adapter.stderr.log");
        project.path(&log).exists()
    };
    assert_eq!(["db", "web1", "web2"].map(has_adapter), [false, true, true]);

    let history = project.read("store/latest/history.jsonl");
    let asked: BTreeSet<String> = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter(|event| event["type"] == "invoke")
        .map(|event| event["node"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(Vec::from_iter(asked), ["web1", "web2"]);

    let replayed = project.run("replay");
    assert_eq!(replayed.status, 0, "{replayed}");
}

#[test]
#[ignore = "slow"]
fn stateless_service_must_work_again_after_a_kill() {
    let project = tiers("[ $SWELKIE_INCARNATION = 0 ] || database=nowhere");
    let kill = r#"{ kind = "kill", targets = "web", at = "1s", for = "200ms" }"#;
    let run = simulate(&project, kill, "--time-limit 2 --recovery 1");
    assert_eq!(run.status, 1, "{run}");
    assert!(run.stdout.contains("no-progress"), "{run}");
}

#[test]
#[ignore = "slow"]
fn frontends_without_their_database_are_no_majority() {
    let project = tiers("");
    let partition = r#"{ kind = "partition", targets = "db", at = "1s", for = "4s" }"#;
    let run = simulate(&project, partition, "--time-limit 6 --recovery 1");
    assert_eq!(run.status, 0, "{run}");
    assert!(!run.to_string().contains("majority"), "{run}");
}

#[test]
fn suite_lists_the_nodes_of_a_role() {
    let project = Project::new();
    project.write(
        "suite.toml",
        r#"[[test]]
        name = "roles"
        workload = "broadcast"
        builtin = "flood"
        sim = true
        time-limit = "2s"
        role = { web = ["n1", "n2"] }
        frontends = ["web"]"#,
    );
    let run = project.run("suite suite.toml --seed 1 --keep all --no-report");
    assert_eq!(run.status, 0, "{run}");

    let shown = project.run("show");
    assert!(shown.stdout.contains("both checked frontends"), "{shown}");
}

#[test]
#[ignore = "slow"]
fn shrinking_removes_nodes_from_their_roles() {
    let project = tiers("[ $SWELKIE_INCARNATION = 0 ] || exit 3");
    // Restart both frontends. If only one restarted, shrinking would keep the other for a majority.
    let kill = r#"{ kind = "restart", targets = "web", at = "200ms" }"#;
    let run = simulate(&project, kill, "--time-limit 0.5 --recovery 1");
    assert_eq!(run.status, 1, "{run}");

    let shrunk = project.run("shrink --budget 10m");
    let options = &results(&project)["spec"];
    assert_eq!(
        options["nodes"],
        serde_json::json!(["db", "web1"]),
        "{shrunk}"
    );
    assert!(!options.to_string().contains("web2"), "{options}");
}

#[test]
#[ignore = "slow"]
fn exit_is_no_crash_under_a_supervisor() {
    let project = tiers(
        "[ $SWELKIE_NODE/$SWELKIE_INCARNATION != web1/0 ] || { $serve db & sleep 2; exit 3; }",
    );
    let unsupervised = simulate(&project, "", "--time-limit 4");
    assert_eq!(unsupervised.status, 1, "{unsupervised}");

    let run = simulate(&project, "", "--time-limit 4 --restart");
    assert_eq!(run.status, 0, "{run}");
    assert_eq!(run.fact("supervisor"), "1 exit that no fault asked for");

    let timeline = project.run("show --timeline --json --node web1").json();
    let life: Vec<&Value> = timeline
        .as_array()
        .unwrap()
        .iter()
        .filter(|entry| entry["event"] == "start" || entry["event"] == "exit")
        .filter(|entry| entry["node"] == "web1")
        .collect();
    let [_, exit, restart, ..] = life[..] else {
        panic!("{life:?}");
    };
    assert_eq!(exit["status"]["code"], 3, "{exit}");
    let delay = restart["time"].as_u64().unwrap() - exit["time"].as_u64().unwrap();
    assert_eq!(delay, 1_000_000_000);
}

#[test]
#[ignore = "slow"]
fn supervisor_does_not_hide_crashes() {
    for (ending, explanation) in [
        ("[ $SWELKIE_INCARNATION = 0 ] && kill -SEGV $$", "SIGSEGV"),
        (
            r#"[ $SWELKIE_INCARNATION = 0 ] && printf "thread 'main' panicked at src/main.rs:4:9:\nno\n" >&2 && exit 101"#,
            "panicked",
        ),
        ("exit 3", "still exiting"),
    ] {
        let project = tiers(&format!("$serve db & sleep 2; {ending}; wait"));
        let run = simulate(&project, "", "--time-limit 3 --recovery 1 --restart");
        assert_eq!(run.status, 1, "{run}");
        let anomalies = results(&project)["anomalies"].to_string();
        assert!(anomalies.contains(explanation), "{run}");
    }
}

#[test]
fn live_node_is_restarted_too() {
    let project = Project::new();
    project.write_node("echo.sh", "echo");
    let script = r#"[ $SWELKIE_INCARNATION = 0 ] && exit 3; exec "$(dirname "$0")/echo.sh""#;
    project.write_script("node.sh", script);

    let run = project.run(
        "test -w echo --bin ./node.sh --node-count 1 --time-limit 1 --recovery 1 --init-timeout 60 \
         --rpc-timeout 30 --restart --no-report",
    );
    assert_eq!(run.status, 0, "{run}");
    assert_eq!(run.fact("supervisor"), "1 exit that no fault asked for");
}

#[test]
fn misuse_of_roles_is_rejected() {
    let project = Project::new();
    for (arguments, advice) in [
        ("--server true --server false", "two paths for all nodes"),
        (
            "--role web=n0,n1 --server web=true --server n1,n2=false",
            "two paths for n1",
        ),
        ("--server n0,n1=true", "no program for node n2"),
        ("--server true --server web=true", "unknown node `web`"),
        ("--server true --initial-data n7=.", "unknown node `n7`"),
        ("--server true --frontends n7", "unknown node `n7`"),
        ("--server true --role web=n7", "unknown node `n7`"),
        ("--server true --role n0=n1", "a node has this name"),
        ("--server true --role all=n1", "reserved"),
        ("--server true --role a=n0 --role a=n1", "defined twice"),
        ("--server true --frontends n2 --spares 1", "--spares"),
        (
            "--server true --frontends n1 --bin n0=true",
            "it has no adapter",
        ),
    ] {
        let run = project.run(&format!("test -w none --sim --node-count 3 {arguments}"));
        assert_eq!(run.status, 254, "{arguments}: {run}");
        assert!(run.stderr.contains(advice), "{arguments}: {run}");
    }
}
