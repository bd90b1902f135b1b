//! Tests of the directory layout and of which files are kept.

use std::time::SystemTime;

use super::*;

fn run_path(root: &Path) -> RunPath {
    RunPath {
        root: root.to_owned(),
        workload: "echo".to_owned(),
        name: RunPath::name(SystemTime::UNIX_EPOCH, 7),
        owner: OwnRuns::default(),
    }
}

fn files(directory: &Path) -> Vec<String> {
    let mut names: Vec<String> = fs::read_dir(directory)
        .expect("a directory")
        .map(|entry| entry.expect("an entry").file_name())
        .map(|name| name.to_string_lossy().into_owned())
        .collect();
    names.sort();
    names
}

#[test]
fn runs_with_one_name_get_distinct_directories() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let first = Store::create(&run_path(root.path())).expect("the store is created");
    let second = Store::create(&run_path(root.path())).expect("the store is created");
    assert_ne!(first.directory(), second.directory());
    for latest in ["latest", "echo/latest"] {
        let latest = fs::canonicalize(root.path().join(latest)).expect("a link");
        let directory = second.directory().expect("the run has a directory");
        assert_eq!(
            latest,
            fs::canonicalize(directory).expect("the directory exists")
        );
    }
}

#[test]
fn error_names_unwritable_path() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let err = Store::create(&run_path(file.path())).err();
    let text = err.expect("creation fails").to_string();
    assert!(text.contains("--store") && text.contains("echo"), "{text}");
}

#[test]
fn latest_points_to_newest_concurrent_run() {
    let root = tempfile::tempdir().expect("a temporary directory");
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                for _ in 0..20 {
                    let mut store = Store::buffered(run_path(root.path()));
                    store.finish(false).expect("the directory is created");
                }
            });
        }
    });
    let parent = root.path().join("echo");
    assert_eq!(
        files(&parent).len(),
        160 + 1,
        "one directory per run, plus `latest`"
    );
    let newest = fs::read_link(parent.join("latest")).expect("a link");
    assert_eq!(newest, Path::new("1970-01-01T00-00-00-7-160"));
    let newest = fs::read_link(root.path().join("latest")).expect("a link");
    assert_eq!(newest, Path::new("echo/1970-01-01T00-00-00-7-160"));
}

#[test]
fn buffered_run_is_written_on_finish() {
    let root = tempfile::tempdir().expect("a temporary directory");
    for (keep, expected) in [
        (
            true,
            &["events.jsonl", "history.jsonl", "messages.jsonl", "nodes"][..],
        ),
        (false, &[]),
    ] {
        let mut store = Store::buffered(run_path(root.path()));
        let Files::Buffered(buffered) = &mut store.files else {
            panic!("expected a buffered store");
        };
        buffered.records.messages.extend_from_slice(b"a message\n");
        let text = io::read_to_string(store.messages().unwrap()).unwrap();
        assert_eq!((text.as_str(), store.directory()), ("a message\n", None));
        store.finish(keep).unwrap();
        let directory = store.directory().expect("the run has a directory");
        assert_eq!(files(directory), expected);
        if keep {
            let text = io::read_to_string(store.messages().unwrap()).unwrap();
            assert_eq!(text, "a message\n");
        }
    }
}

#[test]
fn discarding_removes_only_records() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let mut store = Store::create(&run_path(root.path())).unwrap();
    store.write_faults("# none\n").unwrap();
    let directory = store.directory().unwrap().to_owned();
    fs::write(directory.join("nodes/n0.stderr.log"), "hello").unwrap();
    fs::write(directory.join("flame.svg"), "profile").unwrap();
    store.finish(false).unwrap();
    assert_eq!(files(&directory), ["faults.toml", "flame.svg"]);
    assert!(store.messages().is_err());
}

#[test]
fn command_owns_only_the_runs_that_it_has_created_in_the_store() {
    let [store, scratch] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let trial = run_path(scratch.path());
    let own = RunPath {
        root: store.path().join("."),
        ..trial.clone()
    };
    // The run of another command gets the same name as the trial.
    for path in [&trial, &run_path(store.path()), &own] {
        Store::create(path).unwrap();
    }

    let name = format!("{}/{}-2", own.workload, own.name);
    assert_eq!(own.owner.names_in(store.path()), [name].into());
}
