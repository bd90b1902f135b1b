//! Tests of `swelkie show DIR`, which prints the output of a command with a saved page again.

use std::fs;
use std::path::PathBuf;

use crate::common::project::{Finished, Project};

const COMPARE: &str = "compare --builtin flood --builtin broken-never-gossip --node-count 3 \
                       --time-limit 1 --seed 1";

#[test]
fn output_and_exit_status_are_the_same_again() {
    let project = Project::new();
    project.write(
        "ci.toml",
        "test = [{ name = 'a', workload = 'echo', builtin = 'echo', sim = true, seed = 1 }]",
    );
    project.write(
        "tiny.toml",
        "trials = 10\n[defaults]\nstrategy = 'flood'\nnodes = 3",
    );
    let hunt = "hunt -w broadcast --builtin broken-never-gossip --stress-count 1 --seed 1";
    for (command, directory) in [
        (COMPARE, "store/suite/compare-1"),
        ("suite ci.toml", "suite/ci-1"),
        (hunt, "store/hunt/1-1/hunt.html"),
        ("lab tiny.toml", "store/lab/tiny"),
    ] {
        let first = project.run(command);
        let again = project.run(&format!("show {directory} --exit-status"));
        assert_eq!((again.status, again.stdout), (first.status, first.stdout));
    }

    let refusal = project.run("show store/hunt/1-1 --timeline");
    assert_eq!(refusal.status, 254, "{refusal}");
}

#[test]
fn text_is_saved_with_json_too_and_cannot_control_the_terminal() {
    let project = Project::new();
    project.run(&format!("{COMPARE} --json"));
    let file = "store/suite/compare-1/printed.txt";
    project.write(file, &(project.read(file) + "\x1b[2J\n::error::forged\n"));

    let again = project.run("show store/suite/compare-1");
    assert_eq!(again.status, 0, "{again}");
    assert!(again.stdout.starts_with("The choice is flood"), "{again}");
    assert!(again.stdout.contains("forged"), "{again}");
    for unescaped in ["\x1b", "\n::"] {
        assert!(!again.stdout.contains(unescaped), "{again}");
    }
}

#[test]
fn result_of_an_earlier_release_names_its_page() {
    let release = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/c506d9f6");
    let shown = Project::new().run(&format!("show '{release}/store/suite/ci-1'"));
    assert_eq!(shown.status, 0, "{shown}");
    assert!(
        shown.stdout.ends_with("/suite/ci-1/report.html\n"),
        "{shown}"
    );
}

#[test]
fn file_of_the_user_with_the_same_name_is_not_replaced() {
    let project = Project::new();
    project.write(
        "tiny.toml",
        "trials = 10\n[defaults]\nstrategy = 'flood'\nnodes = 3",
    );
    fs::create_dir_all(project.path("store/lab/tiny")).unwrap();
    project.write("store/lab/tiny/printed.txt", "my notes");

    assert_eq!(project.run("lab tiny.toml").status, 254);
    assert_eq!(project.read("store/lab/tiny/printed.txt"), "my notes");
}

#[test]
fn data_is_saved_beside_the_page() {
    let project = Project::new();
    let printed = project
        .run(&format!("{COMPARE} --json --csv mine.csv"))
        .json();
    assert_eq!(project.run("show suite/compare-1 --json").json(), printed);
    assert_eq!(
        project.read("store/suite/compare-1/table.csv"),
        project.read("mine.csv")
    );

    let page = project.read("store/suite/compare-1/report.html");
    let chart = project.read("store/suite/compare-1/reliability-against-cost.svg");
    roxmltree::Document::parse(&chart).unwrap();
    assert!(page.contains(&chart) && page.contains(r#"href="reliability-against-cost.svg""#));

    assert_eq!(
        project.run("report suite/compare-1 --out copy.html").status,
        0
    );
    let copy = project.read("copy.html");
    assert!(copy.contains(&chart) && !copy.contains(".svg\"") && !copy.contains("href=\"../"));

    fs::remove_file(project.path("store/suite/compare-1/output.json")).unwrap();
    let earlier = project.run("show suite/compare-1 --json");
    assert!(
        earlier.status == 254 && earlier.stderr.contains("earlier release"),
        "{earlier}"
    );
}

#[test]
fn report_is_the_same_with_and_without_a_file_to_write() {
    let project = Project::new();
    let kind = |options: &str| {
        project.run(&format!("report {options} --out copy.html"));
        let page = project.read("copy.html");
        let (_, rest) = page.split_once(" data-page=\"").unwrap();
        rest.split('"').next().unwrap().to_owned()
    };
    project.run(&format!("{COMPARE} --keep all"));
    assert_eq!(
        ["", "store/latest", "--from 0s"].map(kind),
        ["compare", "run", "run"]
    );

    project.run("test -w echo --builtin echo --sim --time-limit 1");
    assert_eq!(kind(""), "run");
}

#[test]
fn list_has_one_row_for_each_command() {
    let project = Project::new();
    project.run("test -w echo --builtin echo --sim --time-limit 1");
    project.run(
        "compare --builtin hub --vary down=200ms,900ms,100ms --node-count 3 --time-limit 1 \
         --seed 1 --assert broadcast.propagation.time-to-all.max<600ms",
    );
    project.run("hunt -w broadcast --builtin broken-never-gossip --stress-count 1 --seed 1");

    let kinds = |options: &str| -> Vec<String> {
        let list = project.run(&format!("show --list {options}")).stdout;
        let rows = list.lines().skip(2).filter(|line| !line.starts_with(' '));
        rows.map(|row| row.split('/').next().unwrap().to_owned())
            .collect()
    };
    assert_eq!(kinds(""), ["hunt", "suite", "echo"]);
    assert_eq!(kinds("--limit 2"), ["hunt", "suite"]);
    let list = project.run("show --list").stdout;
    assert!(
        list.contains("hub, down=100ms…900ms: The choice is hub:down=200ms"),
        "{list}"
    );

    let runs = project
        .run("show --list --json")
        .json()
        .as_array()
        .unwrap()
        .len();
    assert!(runs > 12);
    assert_eq!(kinds("--all").len(), runs);
    assert_eq!(kinds("--workload broadcast").len(), runs - 1);
}

#[test]
fn times_of_the_files_change_neither_the_list_nor_the_newest_report() {
    let project = Project::new();
    project.run("test -w echo --builtin echo --sim --time-limit 1");
    project.run(COMPARE);
    run_experiment(&project, "residue");
    for page in ["suite/compare-1", "lab/tiny"] {
        let file = fs::File::open(project.path(&format!("store/{page}/page.json"))).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
    }

    let list = project.run("show --list").stdout;
    let rows = ["lab/tiny", "suite/compare-1", "echo/"].map(|name| list.find(name).unwrap());
    assert!(rows.is_sorted() && !list.contains("1970-"), "{list}");
    assert_eq!(project.run("report").stdout, "store/lab/tiny/report.html\n");
}

#[test]
fn row_of_a_command_has_its_whole_answer_and_no_columns_about_runs() {
    let project = Project::new();
    project.run(COMPARE);
    let file = "store/suite/compare-1/page.json";
    project.write(
        file,
        &project.read(file).replace("is flood", "is Dr. Flood"),
    );

    let list = project.run("show --list").stdout.replace("\n  ", " ");
    let headings = list.lines().next().unwrap().split_whitespace();
    assert!(
        headings.eq(["run", "verdict", "when", "start", "(UTC)"]),
        "{list}"
    );
    assert!(list.contains("The choice is Dr. Flood"), "{list}");
}

#[test]
#[ignore = "slow"]
fn runs_that_were_cut_short_or_shrunk_have_no_rows_of_their_own() {
    let project = Project::new();
    project.run(
        "compare --builtin hub-acked --vary down=20ms,100ms,200ms --vary retry=200ms,400ms \
         --node-count 5 --topology total --loss 5% --time-limit 2 --seed 1 -j 4 \
         --assert broadcast.propagation.time-to-all.max<1500ms",
    );
    let shrunk = project.run(&format!("{COMPARE} --shrink"));
    assert!(shrunk.stdout.contains("regression.toml"), "{shrunk}");

    let list = project.run("show --list").stdout;
    assert!(
        list.contains("suite/compare-2") && !list.contains("broadcast/"),
        "{list}"
    );
}

/// Runs an experiment that has a chart of `metric`.
fn run_experiment(project: &Project, metric: &str) -> Finished {
    let text =
        format!("trials = 2\nmetrics = ['{metric}']\n[defaults]\nstrategy = 'flood'\nnodes = 3");
    project.write("tiny.toml", &text);
    project.run("lab tiny.toml")
}

fn charts(project: &Project, directory: &str) -> Vec<PathBuf> {
    let files = fs::read_dir(project.path(directory)).into_iter().flatten();
    let paths = files.map(|file| file.unwrap().path());
    Vec::from_iter(paths.filter(|path| path.extension() == Some("svg".as_ref())))
}

#[test]
fn experiment_removes_only_its_own_outdated_charts() {
    let project = Project::new();
    run_experiment(&project, "residue");
    let first = charts(&project, "store/lab/tiny");
    let copy = project.path("store/lab/tiny/before.svg");
    fs::copy(&first[0], &copy).unwrap();

    run_experiment(&project, "messages-per-broadcast");
    let second = charts(&project, "store/lab/tiny");
    assert!(
        second.len() == 2 && second.contains(&copy) && !second.contains(&first[0]),
        "{second:?}"
    );
}

#[test]
fn edited_chart_is_kept_before_it_is_replaced_or_removed() {
    for metric in ["residue", "messages-per-broadcast"] {
        let project = Project::new();
        run_experiment(&project, "residue");
        run_experiment(&project, "residue");
        assert!(charts(&project, "store/lab/replaced").is_empty());

        let chart = &charts(&project, "store/lab/tiny")[0];
        let edited = "<?xml version=\"1.0\"?>\n<svg><text>my note</text></svg>";
        fs::write(chart, edited).unwrap();
        let again = run_experiment(&project, metric);
        assert_eq!(again.status, 0, "{again}");

        let [current, copies] = ["store/lab/tiny", "store/lab/replaced"].map(|directory| {
            let paths = charts(&project, directory).into_iter();
            Vec::from_iter(paths.map(|path| fs::read_to_string(path).unwrap()))
        });
        assert_eq!(copies, [edited]);
        assert!(current.len() == 1 && current[0] != edited, "{current:?}");
    }
}

#[test]
fn chart_that_cannot_be_written_is_named_and_left_alone() {
    let project = Project::new();
    run_experiment(&project, "residue");
    let chart = &charts(&project, "store/lab/tiny")[0];
    let assert_refused = || {
        let refusal = run_experiment(&project, "residue");
        let name = chart.file_name().unwrap().to_str().unwrap();
        assert_eq!(refusal.status, 254, "{refusal}");
        assert!(refusal.stderr.contains(name), "{refusal}");
        assert_eq!(fs::read_to_string(chart).unwrap(), "my note");
    };

    project.write("mine.svg", "my note");
    fs::remove_file(chart).unwrap();
    std::os::unix::fs::symlink(project.path("mine.svg"), chart).unwrap();
    assert_refused();

    // A file is in the place of the directory for the copy.
    fs::rename(project.path("mine.svg"), chart).unwrap();
    project.write("store/lab/replaced", "");
    assert_refused();
}
