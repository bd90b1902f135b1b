//! Nodes in many languages, and how each is made ready to run. For tests and benchmarks.

use std::path::Path;
use std::process::Command;

/// The same node in each runtime, under `tests/nodes/ticking`.
pub(crate) const TICKING: [&str; 12] = [
    "node.c",
    "node.rs",
    "threads.py",
    "tasks.py",
    "node.pl",
    "node.js",
    "node.rb",
    "node.go",
    "Node.java",
    "node.cpp",
    "node.exs",
    "tokio/Cargo.toml",
];

/// The command line of a node under `tests/nodes`, built in `directory`; none if its runtime is not here.
pub(crate) fn prepare(name: &str, directory: &Path) -> Option<Vec<String>> {
    let source = format!("{}/tests/nodes/{name}", env!("CARGO_MANIFEST_DIR"));
    let (build, run) = match name.rsplit('.').next().expect("an ending") {
        "c" => ("cc -O1 -w -pthread -o node SOURCE", "HERE/node"),
        "cpp" => ("c++ -O1 -w -pthread -o node SOURCE", "HERE/node"),
        "rs" => ("rustc --edition 2024 -O -o node SOURCE", "HERE/node"),
        "toml" => (
            "cargo build --release --target-dir . --manifest-path SOURCE",
            "HERE/release/node",
        ),
        "go" => ("go build -o node SOURCE", "HERE/node"),
        "java" => ("javac -d . SOURCE", "java -cp HERE Node"),
        // The interpreter itself: a version manager's script takes longer than a run.
        "py" => (
            "python3 -c print(__import__('sys').executable)",
            "SAID SOURCE",
        ),
        "pl" => ("perl -v", "perl SOURCE"),
        "js" => ("node -v", "node SOURCE"),
        "rb" => ("ruby -v", "ruby SOURCE"),
        "exs" => ("elixir -v", "elixir SOURCE"),
        other => panic!("no runtime for {other}"),
    };
    let words = |line: &str, said: &str| -> Vec<String> {
        let word = |word| match word {
            "SOURCE" => source.clone(),
            "SAID" => said.trim().to_owned(),
            _ => word.replace("HERE", directory.to_str().expect("text")),
        };
        line.split(' ').map(word).collect()
    };
    let build = words(build, "");
    let built = Command::new(&build[0])
        .args(&build[1..])
        .current_dir(directory)
        .output();
    let Ok(built) = built else {
        println!("not tested: {name} needs {}", build[0]);
        return None;
    };
    assert!(
        built.status.success(),
        "{}",
        String::from_utf8_lossy(&built.stderr)
    );
    Some(words(run, &String::from_utf8_lossy(&built.stdout)))
}
