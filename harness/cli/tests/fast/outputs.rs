//! Output files, which replace nothing but an empty file or an earlier output of their kind.

use std::fs;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use swelkie_report::shell::quote;

use crate::common::project::Project;
use crate::common::{command, eventually, split_words, text};

const TEST: &str = "test -w echo --builtin echo --sim --time-limit 1 --seed 1";
const COMPARE: &str =
    "compare --builtin flood --builtin hub --node-count 3 --time-limit 1 --seed 1";
const CHECK: &str = "check -w echo store/latest/history.jsonl";

/// Returns a project with a stored run, and each command that ends with an option for a file.
fn commands() -> (Project, [String; 4]) {
    let project = Project::new();
    assert_eq!(project.run(TEST).status, 0);
    let commands = [
        format!("{TEST} --store other --junit"),
        format!("{COMPARE} --store other --csv"),
        format!("{CHECK} --report"),
        "report --out".to_owned(),
    ];
    (project, commands)
}

#[test]
fn other_contents_are_refused_before_the_work_starts() {
    let (project, commands) = commands();
    for contents in [
        "print('hello')\n",
        "<?xml version=\"1.0\"?>\n<project/>\n",
        "<!DOCTYPE html><html><title>Mine</title></html>",
        "node,runs\nmine,3\n",
    ] {
        project.write("mine", contents);
        for command in &commands {
            let run = project.run(&format!("{command} mine"));
            assert_eq!((run.status, &*run.stdout), (254, ""), "{command}: {run}");
            assert!(run.stderr.contains("mine: the file exists"), "{run}");
            assert_eq!(project.read("mine"), contents);
        }
    }

    for command in &commands {
        for path in ["store", "mine/inside", "new/"] {
            let run = project.run(&format!("{command} {path}"));
            assert_eq!((run.status, &*run.stdout), (254, ""), "{command}: {run}");
        }
    }
    assert!(!project.path("other").exists());
}

#[test]
fn output_replaces_an_empty_file_and_its_own_kind_only() {
    let (project, commands) = commands();
    for (index, command) in commands.iter().enumerate() {
        let name = format!("output{index}");
        project.write(&name, "");
        assert_eq!(project.run(&format!("{command} {name}")).status, 0);

        project.write(&name, &(project.read(&name) + "stale"));
        let again = project.run(&format!("{command} {name}"));
        assert_eq!(again.status, 0, "{again}");
        assert!(!project.read(&name).ends_with("stale"), "{command}");
    }

    for (command, other_kind) in commands.iter().zip(["output1", "output2", "output0"]) {
        assert_eq!(project.run(&format!("{command} {other_kind}")).status, 254);
    }
}

#[test]
fn name_is_not_a_formula_in_a_comparison() {
    let project = Project::new();
    project.write_node("node", "flood");
    let run = project.run(
        "compare --contender '@SUM(A1)=./node' --node-count 2 --time-limit 0.1 --recovery 0.1 \
         --test-count 1 --no-store --csv table.csv",
    );
    assert!(project.read("table.csv").contains("\n'@SUM(A1),"), "{run}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn failed_write_names_the_file_and_is_no_internal_error() {
    let (project, commands) = commands();
    for command in commands {
        let result = project.run(&format!("{command} /dev/full"));
        assert_eq!(result.status, 254, "{result}");
        assert!(result.stderr.contains("cannot write /dev/full"), "{result}");
    }
}

#[test]
fn output_can_go_to_a_pipe() {
    let (project, commands) = commands();
    let parts = ["</testsuites>", "\nhub,sim,valid,", "</html>", "</html>"];
    for (command, part) in commands.iter().zip(parts) {
        let run = project.run(&format!("{command} /dev/stdout"));
        assert!(run.status == 0 && run.stdout.contains(part), "{run}");
    }

    let page = project.run("report --out /dev/stdout").stdout;
    assert!(page.starts_with("<!DOCTYPE html>") && page.ends_with("</html>"));
}

#[test]
fn report_keeps_a_page_of_the_user_in_the_run() {
    let (project, _) = commands();
    project.write("store/latest/report.html", "my notes");
    assert_eq!(project.run("report").status, 254);
    assert_eq!(project.read("store/latest/report.html"), "my notes");
}

#[test]
fn interrupted_comparison_keeps_the_earlier_table() {
    let project = Project::new();
    project.run(&format!("{COMPARE} --no-store --csv table.csv"));
    let table = project.read("table.csv");

    let line = "compare --builtin flood --live --node-count 2 --time-limit 600 --csv table.csv";
    let mut compare = command(project.root(), &split_words(line));
    let child = compare
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    eventually("a run has started", || {
        project.path("store/latest").exists()
    });
    assert_eq!(project.read("table.csv"), table);

    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(
        text(&output.stderr).contains("the earlier comparison"),
        "{output:?}"
    );
    assert_eq!(project.read("table.csv"), table);
}

#[test]
fn file_called_latest_does_not_become_a_link() {
    let hunt = "hunt -w echo --builtin echo --seed 1 --stress-count 1";
    for name in ["store/latest", "store/echo/latest"] {
        for command in [TEST, &format!("{TEST} --keep none"), hunt] {
            let project = Project::new();
            project.write(name, "mine");

            let run = project.run(command);
            assert_eq!(run.status, 254, "{run}");
            assert!(run.to_string().contains("a file has that name"), "{run}");
            assert_eq!(project.read(name), "mine");
        }
    }
}

#[test]
fn second_shrink_keeps_an_edited_regression_test() {
    let project = Project::new();
    project.run("test -w echo --builtin broken-echo-garbles --sim --time-limit 1 --seed 1");
    let run = fs::read_link(project.path("store/latest")).unwrap();
    let run = format!("store/{}", run.display());
    let shrink = || project.run(&format!("shrink {run}"));

    // The same test is not saved twice.
    for _ in 0..2 {
        assert!(shrink().fact("regression").ends_with("/regression.toml"));
    }
    let path = format!("{run}/regression.toml");
    let generated = project.read(&path);
    let edited = generated.clone() + "# my edit\n";
    project.write(&path, &edited);

    assert!(shrink().fact("regression").ends_with("/regression-2.toml"));
    assert_eq!(project.read(&path), edited);
    assert_eq!(project.read(&format!("{run}/regression-2.toml")), generated);
}

#[test]
fn edited_copy_of_an_input_is_kept_beside_the_restored_one() {
    let project = Project::new();
    let schedule = "network = { latency = \"1ms\" }\n";
    project.write("faults.toml", schedule);
    let test = format!("{TEST} --faults faults.toml");
    project.run(&test);
    let mut inputs = fs::read_dir(project.path("store/inputs")).unwrap();
    let copies = inputs.next().unwrap().unwrap().path();
    fs::write(copies.join("faults.toml"), "# my edit").unwrap();

    assert_eq!(project.run(&test).status, 0);
    let read = |name| fs::read_to_string(copies.join(name)).unwrap();
    assert_eq!(read("faults.toml"), schedule);
    assert_eq!(read("edited.toml"), "# my edit");
}

#[test]
fn options_that_the_jvm_announces_are_not_stored() {
    let project = Project::new();
    // The pauses make it likely that Swelkie reads each piece separately.
    let announce = r#"
        for piece in 'Picked up JAVA' '_TOOL_OPTIONS: -Da=' "${JAVA_TOOL_OPTIONS#-Da=}"; do
            printf %s "$piece" >&2
            sleep 0.1
        done
        printf '\noops\n' >&2"#;
    project.write_script("node", &format!("{announce}; exit 1"));
    let line = split_words("test -w echo --bin ./node --node-count 1 --init-timeout 60");
    let mut test = command(project.root(), &line);
    let output = test
        .env("JAVA_TOOL_OPTIONS", "-Da=hunter2\n-Db=hunter2")
        .output()
        .unwrap();

    let log = project.read("store/latest/nodes/n0.stderr.log");
    assert!(log.contains("Picked up JAVA_TOOL_OPTIONS\noops"), "{log}");
    for stored in ["nodes/n0.stderr.log", "results.json", "events.jsonl"] {
        assert!(
            !project
                .read(&format!("store/latest/{stored}"))
                .contains("hunter2"),
            "{stored}"
        );
    }
    assert!(!text(&output.stdout).contains("hunter2"));
}

#[test]
fn options_that_the_jvm_announces_on_stdout_are_not_stored() {
    let project = Project::new();
    let announce = r#"printf 'Picked up JAVA_TOOL_OPTIONS: %s' "$JAVA_TOOL_OPTIONS""#;
    project.write_script("line", &format!("{announce}; echo; exit 1"));
    project.write_script("fragment", &format!("{announce}; exit 1"));
    let node = "test -w echo --init-timeout 60 --bin";
    for test in [
        format!("{node} ./line"),
        format!("{node} ./fragment"),
        format!("{node} ./line --line-limit 1KiB"),
        format!("{TEST} --checker ./line"),
        format!("{TEST} --model ./line"),
    ] {
        let line = format!("{test} --node-count 1 --json");
        let secret = format!("-Da=hunter2 {}\n-Db=hunter2", "x".repeat(2000));
        let mut test = command(project.root(), &split_words(&line));
        let output = test.env("JAVA_TOOL_OPTIONS", secret).output().unwrap();
        let results = text(&output.stdout);
        assert!(results.contains("JAVA_TOOL_OPTIONS"), "{line}: {results}");
        assert!(!results.contains("hunter2"), "{line}: {results}");
    }
}

#[test]
fn crash_log_of_a_jvm_is_named_and_loses_only_its_options() {
    let project = Project::new();
    let log = "jvm_args: -Da=hunter2\njava_command: Node\n";
    project.write("mine/hs_err_pid1.log", log);
    let mine = quote(project.path("mine"));
    project.write_script(
        "java",
        &format!(
            "read -r init
             cp {mine}/hs_err_pid1.log hs_err_pid2.log
             ln {mine}/hs_err_pid1.log \"$SWELKIE_SHARED\"
             ln -s {mine}/hs_err_pid1.log {mine} \"$SWELKIE_DATA\"
             exit 1"
        ),
    );
    let test = "test -w echo --bin ./java --node-count 1 --init-timeout 60";

    let run = project.run(test);
    let path = "nodes/n0/data/hs_err_pid2.log";
    assert!(run.stdout.contains(path), "{run}");
    for stored in [path, "shared/hs_err_pid1.log"] {
        assert_eq!(
            project.read(&format!("store/latest/{stored}")),
            log.replace("-Da=hunter2", "(removed by Swelkie)")
        );
    }
    assert_eq!(project.read("mine/hs_err_pid1.log"), log);

    for option in ["--no-store", "--keep none", "--cwd mine"] {
        let run = project.run(&format!("{test} {option}"));
        assert!(run.status == 1 && !run.stdout.contains("hs_err"), "{run}");
    }
    assert_eq!(project.read("mine/hs_err_pid2.log"), log);
}

#[test]
fn replaced_table_and_baseline_are_kept_unless_nothing_is_stored() {
    for command in [
        format!("{COMPARE} --csv"),
        format!("{TEST} --save-baseline"),
    ] {
        let project = Project::new();
        let replace_edited = |flags: &str| {
            project.run(&format!("{command} file {flags}"));
            let edited = project.read("file") + "\n\n";
            project.write("file", &edited);
            assert_eq!(project.run(&format!("{command} file {flags}")).status, 0);
            assert_ne!(project.read("file"), edited);
            edited
        };

        replace_edited("--no-store");
        assert!(!project.path("store").exists());

        let edited = replace_edited("");
        let mut copies = fs::read_dir(project.path("store/replaced")).unwrap();
        assert!(copies.any(|copy| fs::read_to_string(copy.unwrap().path()).unwrap() == edited));
    }
}

#[test]
fn store_that_cannot_be_written_is_one_usage_error() {
    let project = Project::new();
    project.write("file", "A store cannot be below a file.");
    for command in [
        TEST,
        &format!("{TEST} --stress-count 5 --keep failed"),
        COMPARE,
        "suite glomers/1 --sim --builtin echo",
        "hunt -w echo --builtin echo",
    ] {
        let run = project.run(&format!("{command} -q --store file/store"));
        assert_eq!((run.status, &*run.stdout), (254, ""), "{command}: {run}");
        assert_eq!(run.stderr.lines().count(), 1, "{command}: {run}");
        assert!(run.stderr.contains("file/store"), "{command}: {run}");
    }
}
