//! The paths in a suite file, which must mean the same from every directory.

use crate::common::project::Project;
use crate::common::{binary, quote, swelkie, text};

/// A suite that uses every key that takes a path.
const SUITE: &str = r#"
[defaults]
sim = true
node-count = 1
time-limit = "1s"
rate = 20
store = "results"

[[test]]
name = "node"
workload = "broadcast"
bin = "./node.sh"
wrap = "./wrap.sh"
args = ["config.sh"]
cwd = "data"
topology = "topology.json"
faults = "faults.toml"
checker = "checker.sh"

[[test]]
name = "server"
server = "./server.sh"
initial-data = "data"
bin = "adapter.sh"
client = "./client.sh"
model = "./model.sh"
expect = { validity = "invalid", kind = "not-linearizable" }
"#;

const CLIENT: &str = r#"
read init
echo '{"src":"c1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
echo '{"src":"c1","dest":"n0","body":{"type":"echo","echo":1,"msg_id":1}}'
read reply"#;

/// A model that rejects every operation.
const MODEL: &str = r#"
echo '{"initial":0}'
while read step; do echo "${step%%,*}"',"states":[]}'; done"#;

/// Writes the files of the suite into `project/`. The directories above and below get files of the
/// same names, which fail any test that uses them.
fn write_files(root: &Project) {
    let binary = quote(binary());
    for (name, commands) in [
        (
            "node.sh",
            &*format!(". \"$1\" && test -e seed && exec {binary} node flood"),
        ),
        ("adapter.sh", &format!("exec {binary} node echo")),
        ("wrap.sh", r#"exec "$@""#),
        ("config.sh", "true"),
        ("checker.sh", "true"),
        ("server.sh", "test -e seed && exec sleep 1000"),
        ("client.sh", CLIENT),
        ("model.sh", MODEL),
    ] {
        root.write_script(&format!("project/{name}"), commands);
        for decoy in [".", "project/project"] {
            root.write_script(&format!("{decoy}/{name}"), "exit 1");
        }
    }
    root.write("project/data/seed", "");
    root.write("project/topology.json", r#"{"n0": []}"#);
    root.write("project/faults.toml", "");
}

#[test]
#[ignore = "slow"]
fn suite_uses_the_same_files_from_every_directory() {
    let root = Project::new();
    write_files(&root);
    root.write("project/suite.toml", SUITE);
    root.write(
        "project/ci/marked.toml",
        &format!("[suite]\nroot-marker = 'data'\n{SUITE}"),
    );

    for (directory, file) in [
        ("project", "suite.toml"),
        (".", "project/suite.toml"),
        ("project/project", "../suite.toml"),
        (".", "project/ci/marked.toml"),
    ] {
        let output = swelkie(
            &root.path(directory),
            &["suite", file, "--seed", "1", "--no-report"],
        );
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.success(), "{file}: {printed}");
        std::fs::remove_dir_all(root.path("project/results")).expect(file);
    }
}

#[test]
fn missing_program_is_not_taken_from_the_current_directory() {
    let root = Project::new();
    root.write_node("node.sh", "echo");
    root.write(
        "project/suite.toml",
        "[[test]]\nname = 'echo'\nworkload = 'echo'\nbin = 'node.sh'",
    );

    let finished = root.run("suite project/suite.toml --time-limit 1");
    assert_eq!(finished.status, 254, "{finished}");
}

#[test]
fn script_in_the_arguments_is_not_taken_from_the_current_directory() {
    let root = Project::new();
    let suite = "[defaults]\ncwd = 'data'\n\
                 [[test]]\nname = 'echo'\nworkload = 'echo'\nbin = 'sh'\nargs = ['node.sh']";
    let command = "suite project/suite.toml --time-limit 1 --rate 20 --no-report";
    root.write("project/suite.toml", suite);
    root.write("project/data/seed", "");

    root.write_node("node.sh", "echo");
    let finished = root.run(command);
    assert_eq!(finished.status, 1, "{finished}");

    // The node still finds a script in its own working directory.
    root.write_script("node.sh", "exit 1");
    root.write_node("project/data/node.sh", "echo");
    let finished = root.run(command);
    assert_eq!(finished.status, 0, "{finished}");
}

#[test]
fn file_in_the_current_directory_does_not_change_an_argument() {
    let root = Project::new();
    let suite = "[[test]]\nname = 'echo'\nworkload = 'echo'\nbin = './check'\nargs = ['state.db']";
    root.write("project/suite.toml", suite);
    root.write_node("project/node", "echo");
    root.write_script(
        "project/check",
        r#"[ "$1" = state.db ] && exec "${0%/*}/node""#,
    );
    root.write("state.db", "");

    let finished = root.run("suite project/suite.toml --time-limit 1 --rate 20 --no-report");
    assert_eq!(finished.status, 0, "{finished}");
}
