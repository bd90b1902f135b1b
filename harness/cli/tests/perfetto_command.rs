//! `swelkie report --perfetto`: output locations, warnings and usage errors.

use std::fs;
use std::io::Read as _;
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;
use std::process::Stdio;

use crate::common::{command, swelkie, text};

/// Returns a temporary directory whose store contains one simulated run.
fn with_run(extra_args: &[&str]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let run = [
        "test",
        "-w",
        "broadcast",
        "--builtin",
        "flood",
        "--sim",
        "--seed",
        "7",
        "-q",
    ];
    let output = swelkie(directory.path(), &[&run, extra_args].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    directory
}

fn file_names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<String> = (entries.map(|entry| entry.unwrap().file_name()))
        .map(|name| name.into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn writes_trace_to_run_directory() {
    let directory = with_run(&["--time-limit", "5"]);
    let run = directory.path().join("store/latest");
    let mut expected = file_names(&run);
    let output = swelkie(directory.path(), &["report", "--perfetto"]);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{stderr}");
    assert!(output.stdout.is_empty());
    assert!(
        stderr.starts_with("store/latest/perfetto.json: "),
        "{stderr}"
    );
    expected.push("perfetto.json".to_owned());
    expected.sort();
    assert_eq!(file_names(&run), expected, "no temporary files remain");
}

#[test]
fn writes_to_stdout_and_tolerates_closed_pipe() {
    let directory = with_run(&[]);
    let run = swelkie(
        directory.path(),
        &["report", "--perfetto", "store/latest", "--out", "-"],
    );
    // On a busy machine, stderr may contain progress lines.
    let stderr = text(&run.stderr);
    assert!(stderr.lines().all(|line| line.ends_with(" …")), "{stderr}");
    serde_json::from_slice::<serde_json::Value>(&run.stdout)
        .expect("stdout contains only the trace");
    assert!(
        run.stdout.len() > 1 << 17,
        "the trace must exceed the pipe buffer"
    );
    let mut child = command(directory.path(), &["report", "--perfetto", "--out", "-"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first = [0];
    child.stdout.take().unwrap().read_exact(&mut first).unwrap();
    let output = child.wait_with_output().unwrap();
    let stderr = text(&output.stderr);
    assert!(stderr.lines().all(|line| line.ends_with(" …")), "{stderr}");
    assert_eq!(output.status.code(), Some(0));
}

#[test]
fn writes_through_symlinks_and_devices() {
    let directory = with_run(&["--time-limit", "5"]);
    let path = directory.path();
    fs::write(path.join("old.json"), "old").unwrap();
    std::os::unix::fs::symlink("old.json", path.join("link.json")).unwrap();
    swelkie(path, &["report", "--perfetto", "--out", "link.json"]);
    assert!(path.join("link.json").is_symlink());
    assert!(
        fs::read_to_string(path.join("old.json"))
            .unwrap()
            .starts_with('{')
    );
    let output = swelkie(path, &["report", "--perfetto", "--out", "/dev/null"]);
    assert_eq!(output.status.code(), Some(0));
    let null = fs::metadata("/dev/null").unwrap().file_type();
    assert!(null.is_char_device(), "/dev/null was replaced");
}

#[test]
fn usage_errors_write_no_file() {
    let directory = with_run(&["--time-limit", "5", "--no-messages"]);
    let run = directory.path().join("store/latest");
    let before = file_names(&run);
    let cases: [&[&str]; 5] = [
        &["nowhere"],
        &["--from", "3", "--to", "2s"],
        &["--open"],
        &["--out", "store"],
        &["--out", "no/such/file.json"],
    ];
    let errors = cases.map(|arguments| {
        let arguments = [&["report", "--perfetto"], arguments].concat();
        let output = swelkie(directory.path(), &arguments);
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{arguments:?}: {stderr}");
        format!("$ swelkie {}\n{stderr}", arguments.join(" "))
    });
    insta::assert_snapshot!(errors.join("\n"));
    assert_eq!(file_names(&run), before);
}

#[test]
fn warns_if_no_messages_were_recorded() {
    let directory = with_run(&["--time-limit", "5", "--no-messages"]);
    let output = swelkie(directory.path(), &["report", "--perfetto"]);
    assert_eq!(output.status.code(), Some(0));
    // Progress lines depend on timing, and the line with the file size on the trace format.
    let stderr = text(&output.stderr);
    let warnings = (stderr.lines())
        .filter(|line| !line.ends_with(" …") && !line.starts_with("store/latest/perfetto.json: "));
    insta::assert_snapshot!(Vec::from_iter(warnings).join("\n"));
}
