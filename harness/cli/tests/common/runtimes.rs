//! Builds test nodes written in various languages. Shared by tests and benchmarks.

use std::path::Path;
use std::process::Command;

/// Implementations of the same timer-driven node, under `tests/nodes/ticking`.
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

/// Builds a node under `tests/nodes` in `directory` and returns its command line.
///
/// Panics if the toolchain is not installed.
pub(crate) fn prepare(name: &str, directory: &Path) -> Vec<String> {
    let source = format!("{}/tests/nodes/{name}", env!("CARGO_MANIFEST_DIR"));
    let (build, run) = match name.rsplit('.').next().expect("missing file extension") {
        "c" => ("cc -O1 -w -pthread -o node SOURCE", "HERE/node"),
        "cpp" => ("c++ -O1 -w -pthread -o node SOURCE", "HERE/node"),
        "rs" => ("rustc --edition 2024 -O -o node SOURCE", "HERE/node"),
        "toml" => (
            "cargo build --release --target-dir . --manifest-path SOURCE",
            "HERE/release/node",
        ),
        "go" => ("go build -o node SOURCE", "HERE/node"),
        "java" => ("javac -d . SOURCE", "java -cp HERE Node"),
        // Resolve the real interpreter: a version manager's shim takes longer than a run.
        "py" => (
            "python3 -c print(__import__('sys').executable)",
            "STDOUT SOURCE",
        ),
        "pl" => ("perl -v", "perl SOURCE"),
        "js" => ("node -v", "node SOURCE"),
        "rb" => ("ruby -v", "ruby SOURCE"),
        "exs" => ("elixir -v", "elixir SOURCE"),
        other => panic!("no runtime for {other}"),
    };
    let expand = |line: &str, build_stdout: &str| -> Vec<String> {
        let expand_word = |expand_word| match expand_word {
            "SOURCE" => source.clone(),
            "STDOUT" => build_stdout.trim().to_owned(),
            _ => expand_word.replace("HERE", directory.to_str().expect("path is not UTF-8")),
        };
        line.split(' ').map(expand_word).collect()
    };
    let build = expand(build, "");
    let built = Command::new(&build[0])
        .args(&build[1..])
        .current_dir(directory)
        .output()
        .unwrap_or_else(|err| panic!("{name} needs {}: {err}", build[0]));
    assert!(
        built.status.success(),
        "{}",
        String::from_utf8_lossy(&built.stderr)
    );
    expand(run, &String::from_utf8_lossy(&built.stdout))
}
