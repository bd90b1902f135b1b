//! Tests of `--server` and `--initial-data`, and of the project of `swelkie new --server`.

use serde_json::Value;

use crate::common::project::{Finished, Project};

/// The arguments of a short run without requests.
const IDLE_RUN: &str = "-w none --time-limit 3 --recovery 1";

fn template() -> Project {
    let project = Project::new();
    let created = project.run("new . --server");
    assert_eq!(created.status, 0, "{created}");
    project
}

/// Simulates the project's `server.sh`, and prints the results as JSON.
fn simulate(project: &Project, arguments: &str) -> Finished {
    project.run(&format!(
        "test --server ./server.sh --sim --seed 1 --no-report --json {arguments}"
    ))
}

fn log(project: &Project, host: &str) -> String {
    project.read(&format!("store/latest/nodes/{host}.stderr.log"))
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn template_passes_its_suite_and_offers_its_action() {
    let project = template();
    let run = project.run(
        "suite suite.toml --only 'no faults' --node-count 1 --nemesis operator --seed 1 \
         --keep all --no-report",
    );
    assert_eq!(run.status, 0, "{run}");

    let results: Value = serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
    let fault = &results["faults"][0];
    assert_eq!(fault["request"]["type"], "compact", "{fault}");
    assert_eq!(fault["notes"][0]["answer"], "accepted", "{fault}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn server_gets_its_variables_and_logs_both_streams_without_an_adapter() {
    let project = Project::new();
    project.write_script(
        "server.sh",
        r#"echo "$SWELKIE_NODE/$SWELKIE_NODES/$SWELKIE_MEMBERS/${SWELKIE_JOINED-unset}/$COLOR/$1"
        [ . -ef "$SWELKIE_DATA" ] && echo "in the data directory" >&2
        echo "stdout again"
        exec sleep 1000"#,
    );

    let options = "--node-count 3 --spares 1 --env COLOR=red --checker true -- argument";
    let run = simulate(&project, &format!("{IDLE_RUN} {options}"));
    assert_eq!(run.status, 0, "{run}");
    assert_eq!(
        log(&project, "n1"),
        "n1/n0 n1 n2/n0 n1/unset/red/argument\nin the data directory\nstdout again\n"
    );
    assert_eq!(log(&project, "n2"), "");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn only_the_exit_of_a_server_is_a_crash() {
    let project = Project::new();
    project.write_script("server.sh", "sleep 2; echo last words of the server");
    project.write_script(
        "adapter.sh",
        "sleep 1; echo last words of the adapter >&2; exit 1",
    );

    for (adapter, validity, words) in [
        ("", "invalid", "last words of the server"),
        ("--bin ./adapter.sh", "unknown", "last words of the adapter"),
    ] {
        let run = simulate(&project, &format!("{IDLE_RUN} --node-count 1 {adapter}"));
        let results = run.json();
        assert_eq!(results["validity"], validity, "{run}");
        let anomalies = results["anomalies"].to_string();
        assert!(anomalies.contains(words), "{run}");
        assert!(!anomalies.contains("last message"), "{run}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn replies_to_adapters_make_a_server_the_busiest() {
    let project = template();
    let pause = r#"fault = [{ kind = "pause", targets = "busiest", at = "0.5s", for = "0.1s" }]"#;
    project.write("faults.toml", pause);
    let run = simulate(
        &project,
        "-w lin-kv --bin ./adapter.py --node-count 1 --time-limit 1 --faults faults.toml",
    );

    let results: Value = serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
    assert_eq!(results["faults"][0]["affected"], 1, "{run}");
}

#[test]
#[ignore = "slow"]
fn sockets_of_adapters_use_the_links_of_clients() {
    let project = template();
    project.write(
        "faults.toml",
        r#"
        fault = [
            { kind = "partition", targets = ["n0"], at = "0s", for = "3s" },
            { kind = "partition", between = ["n0", "clients"], at = "3s", for = "2s" },
        ]
        operation = [
            { at = "0.5s", node = "n0", f = "write", value = "[0, 1]" },
            { at = "1s", node = "n1", f = "write", value = "[0, 2]" },
            { at = "3.5s", node = "n0", f = "write", value = "[0, 3]" },
        ]"#,
    );
    let run = simulate(
        &project,
        "-w lin-kv --bin ./adapter.py --node-count 2 --client-latency 50 --rpc-timeout 2 \
         --time-limit 5 --faults faults.toml",
    );

    let writes: Vec<Value> = project
        .read("store/latest/history.jsonl")
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter(|event| event["f"] == "write")
        .take(6)
        .collect();
    // The example's n1 forwards to n0, so its write shows that the first partition had an effect.
    let types: Vec<&str> = writes
        .iter()
        .filter_map(|event| event["type"].as_str())
        .collect();
    assert_eq!(
        types,
        ["invoke", "ok", "invoke", "info", "invoke", "info"],
        "{run}"
    );

    // The last request reached the adapter, whose own socket timed out.
    assert!(log(&project, "n0-adapter").contains("timed out"), "{run}");

    // The first write reuses the connection of `init`, and takes one round trip.
    let nanoseconds = writes[1]["time"].as_u64().unwrap() - writes[0]["time"].as_u64().unwrap();
    assert!(
        (100..150).contains(&(nanoseconds / 1_000_000)),
        "{nanoseconds} ns"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn initial_data_is_copied_reproducibly_and_restored_by_a_wipe() {
    let project = Project::new();
    project.write("initial/table/row", "original\n");
    project.write_script(
        "server.sh",
        "stat -c '%n %i %x %y %z' table table/row
        cat table/row
        echo changed > table/row
        exec sleep 1000",
    );
    project.write(
        "faults.toml",
        r#"fault = [
            { kind = "restart", targets = "all", at = "1s" },
            { kind = "restart", targets = "all", at = "2s", wipe = true },
        ]"#,
    );

    let arguments =
        format!("{IDLE_RUN} --node-count 1 --initial-data initial --faults faults.toml");
    let run = simulate(&project, &arguments);
    let first = log(&project, "n0");
    let contents: Vec<&str> = first
        .lines()
        .filter(|line| !line.starts_with("table"))
        .collect();
    assert_eq!(contents, ["original", "changed", "original"], "{run}");
    assert_eq!(project.read("initial/table/row"), "original\n");

    assert_eq!(simulate(&project, &arguments).status, run.status);
    assert_eq!(log(&project, "n0"), first);
}

#[test]
#[ignore = "slow"]
fn spare_that_exits_while_joining_is_restarted() {
    let project = template();
    let script = project.read("server.sh").replace(
        "\nexec ",
        r#"
        echo "$SWELKIE_INCARNATION/$SWELKIE_MEMBERS/${SWELKIE_JOINED-}"
        [ "$SWELKIE_NODE/$SWELKIE_INCARNATION" != n1/0 ] || exit 1
        exec "#,
    );
    project.write("server.sh", &script);
    let adapter = project
        .read("adapter.py")
        .replace("\"compact\"", "\"add-node\"");
    project.write("adapter.py", &adapter);
    project.write(
        "faults.toml",
        r#"fault = [{ kind = "operator", request = { type = "add-node" }, at = "500ms" }]"#,
    );

    let run = simulate(
        &project,
        "-w lin-kv --bin ./adapter.py --node-count 2 --spares 1 --time-limit 3 --faults faults.toml",
    );
    assert_eq!(run.status, 0, "{run}");
    assert_eq!(
        log(&project, "n1"),
        "0/n0 n1/1\n1/n0 n1/1\nn1 is listening on port 7000\n"
    );
}

#[test]
#[ignore = "slow"]
fn adapter_answers_in_its_own_name_and_in_time() {
    let project = template();
    project.write(
        "faults.toml",
        r#"fault = [
            { kind = "kill", targets = "n0", at = "0.5s", for = "1s" },
            { kind = "partition", between = ["n0", "clients"], at = "2s", for = "2s" },
        ]"#,
    );
    let run = simulate(
        &project,
        "-w lin-kv --bin ./adapter.py --node-count 1 --rate 20 --rpc-timeout 0.5 --time-limit 4 \
         --faults faults.toml",
    );
    assert_eq!(run.json()["violations"], serde_json::json!([]), "{run}");

    let while_down = project.run("show --timeline --from 0.6s --to 1.4s").stdout;
    let replies: Vec<&str> = while_down
        .lines()
        .filter(|line| line.contains(" send ") && line.contains("in_reply_to"))
        .collect();
    assert!(!replies.is_empty(), "{while_down}");
    for reply in replies {
        assert_eq!(reply.split_whitespace().nth(1), Some("n0-adapter"));
    }

    // The template's socket gives up before the client does.
    let history = project.read("store/latest/history.jsonl");
    assert!(history.contains("TimeoutError"), "{history}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn server_that_daemonizes_gets_only_one_explanation() {
    let project = Project::new();
    project.write_script("server.sh", "sleep 1000 &");
    let run = project.run(&format!("test --server ./server.sh --sim {IDLE_RUN}"));

    assert!(run.stdout.contains("foreground"), "{run}");
    assert!(!run.to_string().contains("environment"), "{run}");
}

#[test]
fn misuse_is_rejected() {
    let project = Project::new();
    for (arguments, advice) in [
        ("-w none", "add --sim"),
        ("-w echo --sim", "pass one with --bin"),
        ("-w echo --sim --builtin echo", "--builtin"),
        ("-w none --sim --host-network", "remove --host-network"),
        ("-w none --sim --node-count 2 --spares 2", "less than 2"),
        ("-w none --sim --initial-data missing", "--initial-data"),
        ("-w none --sim --initial-data .", "does not contain"),
    ] {
        let run = project.run(&format!("test --server true {arguments}"));
        assert_eq!(run.status, 254, "{arguments}: {run}");
        assert!(run.stderr.contains(advice), "{arguments}: {run}");
    }
}

#[test]
#[ignore = "slow"]
fn restarted_server_must_listen_again() {
    for (delay, status) in [(8, 0), (1000, 1)] {
        let project = template();
        let wait = format!("\n[ $SWELKIE_INCARNATION = 0 ] || sleep {delay}\nexec ");
        project.write(
            "server.sh",
            &project.read("server.sh").replace("\nexec ", &wait),
        );
        project.write(
            "faults.toml",
            r#"fault = [{ kind = "kill", targets = "n0", at = "2s" }]"#,
        );

        let options = "--bin ./adapter.py --node-count 1 --faults faults.toml --checker true";
        let run = simulate(&project, &format!("{IDLE_RUN} {options}"));
        assert_eq!(run.status, status, "{run}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn initial_data_must_not_lead_out_of_its_directory() {
    let project = template();
    let data = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("..", data.path().join("wal")).unwrap();

    for (directory, error) in [
        (data.path().to_str().unwrap(), "a relative link"),
        (".", "does not contain"),
    ] {
        let run = simulate(&project, &format!("{IDLE_RUN} --initial-data {directory}"));
        assert!(run.to_string().contains(error), "{run}");
    }
}

#[test]
#[ignore = "slow"]
fn stall_is_excused_only_if_the_adapter_never_tries_to_reconnect() {
    let keep_connection = (
        "def connect(",
        "@__import__('functools').cache\ndef connect(",
    );
    let fail_after_restart = (
        "\nexec ",
        "\n[ $SWELKIE_INCARNATION = 0 ] || exec python3 -c 'import socket
server = socket.create_server((\"\", 7000))
while True: server.accept()[0].close()'\nexec ",
    );

    for (file, (from, to), status, excuse) in [
        ("adapter.py", keep_connection, 2, Some("no-reconnect")),
        ("server.sh", fail_after_restart, 1, None),
    ] {
        let project = template();
        project.write(file, &project.read(file).replace(from, to));
        project.write(
            "faults.toml",
            r#"fault = [{ kind = "restart", targets = "n0", at = "2s" }]"#,
        );

        let run = simulate(
            &project,
            "-w lin-kv --bin ./adapter.py --node-count 1 --rate 10 --time-limit 3 --recovery 1 \
             --faults faults.toml",
        );
        let anomaly = &run.json()["anomalies"][0];
        assert_eq!(run.status, status, "{run}");
        assert_eq!(anomaly["kind"], "no-progress", "{run}");
        assert_eq!(anomaly["excuse"].as_str(), excuse, "{run}");
    }
}

#[test]
#[ignore = "slow"]
fn removed_node_may_exit_but_not_crash() {
    let project = Project::new();
    project.write(
        "faults.toml",
        r#"fault = [
            { kind = "operator", targets = "n1", at = "1s", request = { type = "remove-node", node = "n1" } },
        ]"#,
    );
    project.write_script(
        "node.sh",
        r#"exec python3 -c 'import json, os, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = dict(type=body["type"] + "_ok", in_reply_to=body["msg_id"])
    if "echo" in body:
        reply["echo"] = body["echo"]
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=reply)), flush=True)
    if body["type"] == "remove-node":
        exec(sys.argv[1])' "$1""#,
    );

    for (ending, status, list, excuse) in [
        ("exit(3)", 0, "excused", Some("leaving")),
        ("[][0]", 0, "excused", Some("leaving")),
        ("os.abort()", 1, "anomalies", None),
        ("os.kill(os.getpid(),11)", 1, "anomalies", None),
    ] {
        let run = project.run(&format!(
            "test -w echo --bin ./node.sh --sim --seed 1 --node-count 2 --time-limit 2 --no-report \
             --json --faults faults.toml -- '{ending}'"
        ));
        let anomaly = &run.json()[list][0];
        assert_eq!(run.status, status, "{run}");
        assert_eq!(anomaly["kind"], "crashed", "{run}");
        assert_eq!(anomaly["excuse"].as_str(), excuse, "{run}");
        assert_eq!(
            run.stdout.contains("failed-leave"),
            ending == "[][0]",
            "{run}"
        );
    }
}
