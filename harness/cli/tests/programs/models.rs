//! Tests of `--model`, in `check` and in runs.

use std::fs;
use std::process::Stdio;

use crate::common::project::Project;
use crate::common::{assert_exited, command, eventually, has_exited, nodes_directory, split_words};

/// A history of Jepsen's, with a nemesis, in which the last read is stale.
const STALE_READ: &str = r#"
{:process 0, :type :invoke, :f :write, :value {:key "<a>", :value 1}}
{:process 0, :type :ok, :f :write, :value {}}
{:process :killer, :type :info, :f :start}
{:process 0, :type :invoke, :f :write, :value {:key "<a>", :value 2}}
{:process 0, :type :ok, :f :write, :value {}}
{:process 1, :type :invoke, :f :read, :value {:key "<a>"}}
{:process 2, :type :invoke, :f :read, :value {:key "<a>"}}
{:process 1, :type :ok, :f :read, :value {:value 1}}
{:process 2, :type :fail, :f :read, :error :key-does-not-exist}
"#;

const GREET: &str = r#"echo '{"initial": 0}'"#;

const RUN: &str = "--bin ./local_registers.py --client ./register_client.py --sim --seed 1 \
                   --time-limit 2 --rate 20 --concurrency 2";

fn project() -> Project {
    let project = Project::new();
    for name in [
        "local_registers.py",
        "register_client.py",
        "register_model.py",
    ] {
        fs::copy(nodes_directory().join(name), project.path(name)).unwrap();
    }
    project.write("history.edn", STALE_READ);
    project
}

/// Returns the id of the process that the model has started.
fn descendant(project: &Project) -> i32 {
    project.read("pid").trim().parse().unwrap()
}

#[test]
fn check_explains_and_draws_a_violation() {
    let project = project();
    let checked = project.run("check --model ./register_model.py history.edn --report out.html");
    assert_eq!(checked.status, 1, "{checked}");
    insta::assert_snapshot!(checked.stdout);

    let page = project.read("out.html");
    assert!(page.contains("Non-linearizable operation") && !page.contains("<a>&quot;"));
    assert_eq!(page.matches(">✗ read").count(), 2);

    project.write(
        "fresh.edn",
        &STALE_READ
            .replace("{:value 1}", "{:value 2}")
            .replace(":key-does-not-exist", ":timeout"),
    );
    let checked = project.run("check --model ./register_model.py fresh.edn");
    let headline =
        "Valid: 3 operations on 1 key are linearizable under the model ./register_model.py";
    assert!(checked.stdout.starts_with(headline), "{checked}");
}

#[test]
fn key_field_divides_the_history() {
    let project = project();
    project.write_script(
        "model",
        r#"exec python3 -S -u -c '
import json, sys
print(json.dumps({"initial": None}))
for op in map(json.loads, sys.stdin):
    is_write = op["f"] == "write"
    states = [op["input"]] if is_write else [op["state"]] * (op["output"] == op["state"])
    print(json.dumps({"id": op["id"], "states": states}))'"#,
    );
    let writes = r#"
{:process 0, :type :invoke, :f :write, :key "a", :value 1}
{:process 0, :type :ok, :f :write, :key "a", :value 1}
{:process 0, :type :invoke, :f :write, :key "b", :value 2}
{:process 0, :type :ok, :f :write, :value 2}"#;

    for (invoked, completed, status, expected) in [
        (r#":key "a""#, ":value 1", 0, "3 operations on 2 keys"),
        (r#":key "a""#, ":value 2", 1, r#"key "a""#),
        ("", ":value 2", 2, "every operation must have a key"),
        (
            r#":key "a""#,
            r#":key "b", :value 1"#,
            254,
            "as in its invocation",
        ),
    ] {
        let history = format!(
            "{writes}\n{{:process 0, :type :invoke, :f :read, {invoked}}}\n\
             {{:process 0, :type :ok, :f :read, {completed}}}"
        );
        project.write("keyed.edn", &history);
        let checked = project.run("check --model ./model keyed.edn");
        assert_eq!(checked.status, status, "{checked}");
        assert!(checked.to_string().contains(expected), "{checked}");
    }
}

#[test]
fn broken_model_is_unknown_and_leaves_no_process() {
    let project = project();
    for (script, expected) in [
        ("exit 0".to_owned(), "did not write its initial state"),
        (format!("{GREET}; read line; echo oops >&2; exit 1"), "oops"),
        (
            format!("{GREET}; read line; printf 'no\\033\\n'; wait"),
            "wrote `no\\",
        ),
        (format!("{GREET}; exec yes"), "wrote `y`"),
        (
            format!("{GREET}; exec cat /dev/zero"),
            "a line of over 16 MiB",
        ),
    ] {
        project.write_script("model", &format!("sleep 300 & echo $! > pid; {script}"));
        let checked = project.run("check --model ./model history.edn");
        assert_eq!(checked.status, 2, "{checked}");
        assert!(
            checked.stdout.starts_with("UNKNOWN: checker-failed"),
            "{checked}"
        );
        assert!(checked.stdout.contains(expected), "{checked}");
        assert_exited(&[descendant(&project)]);
    }

    project.write_script(
        "model",
        "sleep 300 & echo $! > pid; exec ./register_model.py",
    );
    assert_eq!(project.run("check --model ./model history.edn").status, 1);
    assert_exited(&[descendant(&project)]);
}

#[test]
fn model_that_does_not_read_a_large_request_times_out() {
    let project = project();
    let large = format!(r#"{{"initial": "{}"}}"#, "x".repeat(2 << 20));
    project.write("greeting", &format!("{large}\n"));
    project.write_script("model", "cat greeting; exec sleep 300");

    let checked = project.run("check --model ./model history.edn --checker-timeout 500ms");
    assert_eq!(checked.status, 2, "{checked}");
    assert!(checked.stdout.contains("(--checker-timeout)"), "{checked}");
}

#[test]
fn interrupt_stops_model() {
    for arguments in [
        "check --model ./model history.edn",
        "test -w echo --builtin echo --sim --time-limit 1 --model ./model",
    ] {
        let project = project();
        project.write_script("model", "sleep 300 & echo $! > tmp; mv tmp pid; wait");
        let arguments = split_words(arguments);
        let mut command = command(project.root(), &arguments);
        let mut child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        eventually("the model to start", || project.path("pid").exists());

        // SAFETY: kill(2) takes integers and accesses no memory.
        unsafe { libc::kill(child.id().cast_signed(), libc::SIGINT) };
        let status = child.wait().unwrap();
        assert!(matches!(status.code(), None | Some(130)), "{status}");
        // The signal ends `check` at once, and its supervisor cleans up afterward.
        eventually("the model to be killed", || {
            has_exited(descendant(&project))
        });
    }
}

#[test]
#[ignore = "slow"]
fn model_judges_runs_suites_and_stored_histories() {
    let project = project();
    let run = format!("test {RUN} --model ./register_model.py");
    let single = project.run(&format!("{run} --node-count 1 --no-store"));
    assert_eq!(single.status, 0, "{single}");
    assert!(
        single.stdout.contains("on 2 keys are linearizable"),
        "{single}"
    );

    let unreplicated = project.run(&format!("{run} --node-count 2"));
    assert!(
        unreplicated.stdout.starts_with("INVALID: not-linearizable"),
        "{unreplicated}"
    );
    assert!(
        unreplicated.stdout.contains("--model ./register_model.py"),
        "{unreplicated}"
    );
    let stored = project.run("check --model ./register_model.py store/latest/history.jsonl");
    assert_eq!(stored.status, 1, "{stored}");

    // The paths of a suite are relative to its file.
    let suite = "
        [[test]]
        name = 'unreplicated'
        bin = '../local_registers.py'
        client = '../register_client.py'
        model = '../register_model.py'
        node-count = 2
        sim = true
        seed = 1
        time-limit = 2
        rate = 20
        expect = 'invalid'
    ";
    project.write("ci/suite.toml", suite);
    let suite = project.run("suite ci/suite.toml");
    assert_eq!(suite.status, 0, "{suite}");
}

#[test]
fn run_that_the_model_could_not_check_is_unknown() {
    let project = project();
    project.write_script("broken", "exit 1");
    for (options, kind) in [
        ("-w none --model ./register_model.py", "no-operations"),
        ("-w echo --model ./broken", "checker-failed"),
        ("-w echo --model ./broken --checker true", "checker-failed"),
    ] {
        let run = project.run(&format!(
            "test --builtin echo --sim --time-limit 1 {options}"
        ));
        assert!(run.stdout.starts_with(&format!("UNKNOWN: {kind}")), "{run}");
    }
}
