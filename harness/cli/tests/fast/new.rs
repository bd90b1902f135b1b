//! `swelkie new`. `nodes/templates/tests/check.py` builds and tests the projects themselves.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::SystemTime;

use crate::common::project::Project;
use crate::common::{binary, quote, swelkie, text};

#[test]
fn python_project_passes_its_suite() {
    let parent = tempfile::tempdir().unwrap();
    let created = text(&swelkie(parent.path(), &["new", "a/my node"]).stdout);
    let next = "cd 'a/my node' && swelkie suite glomers/1";
    assert!(created.contains(next), "{created}");

    let mut arguments = vec!["suite", "suite.toml", "--only", "no faults"];
    arguments.extend(["--time-limit", "0.5", "--rate", "50", "--seed", "1"]);
    let output = swelkie(&parent.path().join("a/my node"), &arguments);
    assert!(output.status.success(), "{}", text(&output.stdout));
}

#[test]
fn challenges_take_only_the_node_from_the_project() {
    let project = Project::new();
    let plan = |flags: &str| project.run(&format!("suite glomers/3a --dry-run {flags}"));
    let missing = plan("");
    assert_eq!(missing.status, 254, "{missing}");
    assert!(missing.stderr.contains("swelkie new"), "{missing}");

    project.run("new . --language go");
    let unbuilt = plan("");
    assert_eq!(unbuilt.status, 254, "{unbuilt}");
    assert!(unbuilt.stderr.contains("build it first"), "{unbuilt}");

    // The project's own tests run another workload on three nodes for 3 s.
    project.write_node("node", "flood");
    let found = plan("--seed 1");
    assert_eq!(found.status, 0, "{found}");
    assert_eq!(found.stdout, plan("--seed 1 --bin ./node").stdout);

    // A node on the command line does not depend on the file.
    project.write("suite.toml", "broken");
    assert_eq!(plan("--builtin flood").status, 0);
    assert!(plan("").stderr.contains("suite.toml:1"));
}

#[test]
fn challenges_pass_the_arguments_and_variables_of_the_project() {
    let project = Project::new();
    let swelkie = quote(binary());
    project.write_script("node", &format!("exec {swelkie} $1 $SPEC"));
    project.write(
        "suite.toml",
        "defaults = { bin = './node', args = ['node'], env = { SPEC = 'echo' } }\n\
         test = [{ name = 'unused' }]",
    );
    let run = project.run("suite glomers/1 --time-limit 0.5 --rate 50 --seed 1 --no-store");
    assert_eq!(run.status, 0, "{run}");
}

#[test]
fn runs_and_binaries_are_ignored_unless_the_project_has_its_own_list() {
    let project = Project::new();
    project.run("new fresh --language go");
    assert_eq!(project.read("fresh/.gitignore"), "/store/\n/node\n");

    project.write(".gitignore", "mine\n");
    let created = project.run("new .");
    assert_eq!(created.status, 0, "{created}");
    assert!(created.stderr.contains("/store/"), "{created}");
    assert_eq!(project.read(".gitignore"), "mine\n");
}

#[test]
fn any_verdict_mentions_a_source_that_is_newer_than_the_binary() {
    let project = Project::new();
    project.run("new . --language go");

    // Swelkie itself serves as a compiled node that fails. A copy of `false` would not do, because
    // it may be a multi-call binary, which acts on the name that it is called by.
    //
    // Another process copies the file. One that this process had open could be busy.
    let mut copy = Command::new("cp");
    copy.arg(binary()).arg(project.path("node"));
    assert!(copy.status().unwrap().success());
    let binary = fs::File::open(project.path("node")).unwrap();
    binary.set_modified(SystemTime::UNIX_EPOCH).unwrap();

    // With the arguments `node echo`, the same program passes.
    let short = "-w echo --bin ./node --node-count 1 --time-limit 0.2 --rate 100 --no-store";
    for (command, status) in [
        ("suite glomers/1 --no-store".to_owned(), 1),
        (format!("test {short}"), 1),
        (format!("test {short} -- node echo"), 0),
        (
            format!("compare {short} --builtin echo --test-count 1 -- node echo"),
            0,
        ),
    ] {
        let run = project.run(&command);
        assert_eq!(run.status, status, "{run}");
        assert!(run.stderr.contains(".go is newer than "), "{run}");
    }
}

#[test]
fn existing_file_stops_the_whole_project() {
    let directory = tempfile::tempdir().unwrap();
    let suite = directory.path().join("suite.toml");
    fs::write(&suite, "mine").unwrap();
    symlink("nowhere", directory.path().join("go.mod")).unwrap();

    let output = swelkie(directory.path(), &["new", ".", "--language", "go"]);
    assert_eq!(output.status.code(), Some(254));
    let error = text(&output.stderr);
    assert!(
        error.contains("refusing to overwrite ./go.mod, ./suite.toml"),
        "{error}"
    );
    assert_eq!(fs::read_to_string(suite).unwrap(), "mine");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 2);
}

#[test]
fn file_in_place_of_the_directory_is_a_usage_error() {
    let parent = tempfile::tempdir().unwrap();
    fs::write(parent.path().join("taken"), "").unwrap();

    let output = swelkie(parent.path(), &["new", "taken"]);
    assert_eq!(output.status.code(), Some(254));
    let error = text(&output.stderr);
    assert!(error.contains("cannot create taken/node.py"), "{error}");
}
