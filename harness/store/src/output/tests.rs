use std::fs::Permissions;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;

const KIND: OutputKind = OutputKind::Comparison;
const TABLE: &str = "node,mode,validity,runs,failed,msgs,warnings\nhub,sim,valid,1,0,2,\n";

#[test]
fn named_output_is_written_in_place() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("table.csv");
    fs::write(&path, TABLE).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
    let reader = File::open(&path).unwrap();

    let output = OutputFile::named(&path, KIND).unwrap();
    assert_eq!(fs::read_to_string(&path).unwrap(), TABLE);
    output.write("new").unwrap();

    assert_eq!(fs::read_to_string(&path).unwrap(), "new");
    assert_eq!(io::read_to_string(reader).unwrap(), "new");
    assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
}

#[test]
fn output_in_a_store_is_replaced_atomically() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("table.csv");
    fs::write(&path, TABLE).unwrap();
    let reader = File::open(&path).unwrap();

    OutputFile::in_store(&path, KIND)
        .unwrap()
        .write("new")
        .unwrap();
    assert_eq!(fs::read_to_string(&path).unwrap(), "new");
    assert_eq!(io::read_to_string(reader).unwrap(), TABLE);
}

#[test]
fn file_that_appears_during_the_work_is_kept() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("table.csv");
    let output = OutputFile::named(&path, KIND).unwrap();
    assert!(!path.exists());

    fs::write(&path, "mine").unwrap();
    assert!(output.write(TABLE).is_err());
    assert_eq!(fs::read_to_string(&path).unwrap(), "mine");
}

#[test]
fn read_only_output_is_kept() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("table.csv");
    fs::write(&path, TABLE).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o444)).unwrap();

    let error = OutputFile::named(&path, KIND).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::PermissionDenied);
}

#[test]
fn only_a_named_link_is_followed() {
    let directory = tempfile::tempdir().unwrap();
    let [link, target, cycle] = ["link", "target", "cycle"].map(|name| directory.path().join(name));
    symlink("target", &link).unwrap();
    symlink("cycle", &cycle).unwrap();

    let output = OutputFile::named(&link, KIND).unwrap();
    output.write(TABLE).unwrap();
    assert!(link.is_symlink());
    assert_eq!(fs::read_to_string(&target).unwrap(), TABLE);
    assert!(OutputFile::in_store(&link, KIND).is_err());

    fs::write(&target, "mine").unwrap();
    assert!(OutputFile::named(&link, KIND).is_err());
    assert!(OutputFile::named(&cycle, KIND).is_err());
}

#[test]
fn table_is_recognized_by_its_required_columns() {
    assert!(KIND.matches(&TABLE.replace("node,", "notes,node,")));
    assert!(KIND.matches("\u{feff}node;\"mode\";validity;runs;warnings\r\n"));
    assert!(!KIND.matches("node,runs\nmode,validity,warnings\n"));

    let metrics = include_str!("../../../cli/tests/releases/f6fda183/store/lab/cells/metrics.csv");
    assert!(OutputKind::Metrics.matches(metrics));
    assert!(!OutputKind::Thresholds.matches(metrics));
    assert!(!KIND.matches(metrics));
}

#[test]
fn each_replaced_content_is_kept_once() {
    let store = tempfile::tempdir().unwrap();
    let path = store.path().join("table.csv");
    let output = OutputFile::named(&path, KIND).unwrap();
    let output = output.keeping_copies(Some(store.path()));

    output.write(TABLE).unwrap();
    output.write(TABLE).unwrap();
    assert!(!store.path().join("replaced").exists());

    let edited = format!("{TABLE}my average\n");
    for _ in 0..2 {
        fs::write(&path, &edited).unwrap();
        output.write(TABLE).unwrap();
    }
    let copies = fs::read_dir(store.path().join("replaced")).unwrap();
    let copies = copies.map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap());
    assert_eq!(Vec::from_iter(copies), [edited]);
}

#[test]
fn file_is_left_alone_if_its_copy_fails() {
    let store = tempfile::tempdir().unwrap();
    let path = store.path().join("table.csv");
    fs::write(&path, TABLE).unwrap();
    fs::write(store.path().join("replaced"), "").unwrap();

    let output = OutputFile::named(&path, KIND).unwrap();
    let error = output.keeping_copies(Some(store.path())).write("new");
    assert!(
        error
            .unwrap_err()
            .to_string()
            .contains("cannot keep a copy")
    );
    assert_eq!(fs::read_to_string(&path).unwrap(), TABLE);
}

#[test]
fn junit_of_another_test_runner_is_kept() {
    let declaration = r#"<?xml version="1.0" encoding="UTF-8"?>"#;
    let counts = r#"tests="1" failures="0" errors="0""#;
    for root in [
        "<project/>".to_owned(),
        r#"<testsuites><testsuite name="pytest">"#.to_owned(),
        format!("<testsuites name=\"jest tests\" {counts} time=\"1\">\n  <testsuite name=\"a\">"),
        format!("<testsuites name=\"nextest\" {counts} uuid=\"1\" time=\"1\">\n    <testsuite a>"),
    ] {
        let xml = format!("{declaration}\n{root}");
        assert!(!OutputKind::Junit.matches(&xml), "{xml}");
    }
}

#[test]
fn edited_file_gets_a_numbered_neighbor() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("a.toml");
    for (contents, name) in [
        ("one", "a.toml"),
        ("one", "a.toml"),
        ("two", "a-2.toml"),
        ("three", "a-3.toml"),
        ("two", "a-2.toml"),
    ] {
        let written = write_keeping_earlier(&path, contents).unwrap();
        assert_eq!(written, directory.path().join(name));
        assert_eq!(fs::read_to_string(written).unwrap(), contents);
    }
    assert_eq!(fs::read_to_string(path).unwrap(), "one");
}
