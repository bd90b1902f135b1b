//! Tests a built-in node as a real process, using the `node` example that `cargo test` builds.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

fn program() -> PathBuf {
    // The example is in target/debug/examples. The test's depth below target/debug depends on the
    // version of Cargo.
    let test_binary = std::env::current_exe().unwrap();
    test_binary
        .ancestors()
        .map(|directory| directory.join("examples/node"))
        .find(|program| program.is_file())
        .expect("the example `node` is missing: run `cargo test`, which builds examples")
}

/// Returns a command that runs the example with a 60 s alarm, so that no test can hang.
fn node() -> Command {
    let script = "import os, signal, sys; signal.alarm(60); os.execv(sys.argv[1], sys.argv[1:])";
    let mut command = Command::new("python3");
    command.args(["-c", script]).arg(program());
    command
}

fn start(directory: &Path) -> (Child, BufReader<std::process::ChildStdout>) {
    let mut child = node()
        .arg("flood-retry")
        .env("SWELKIE_DATA", directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let init = r#"{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}"#;
    assert!(request(&mut child, &mut stdout, init).contains("init_ok"));
    (child, stdout)
}

fn request(child: &mut Child, stdout: &mut impl BufRead, body: &str) -> String {
    let line = format!("{{\"id\":7,\"src\":\"c1\",\"dest\":\"n1\",\"body\":{body}}}\n");
    child
        .stdin
        .as_mut()
        .unwrap()
        .write_all(line.as_bytes())
        .unwrap();
    let mut reply = String::new();
    stdout.read_line(&mut reply).unwrap();
    reply
}

#[test]
fn survives_kill_and_exits_on_eof() {
    let directory = std::env::temp_dir().join(format!("swelkie-process-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let (mut child, mut stdout) = start(&directory);
    for value in 0..100 {
        let body = format!(r#"{{"type":"broadcast","message":{value},"msg_id":2}}"#);
        assert!(request(&mut child, &mut stdout, &body).contains("broadcast_ok"));
    }
    child.kill().unwrap();
    child.wait().unwrap();

    let (mut child, mut stdout) = start(&directory);
    let reply = request(&mut child, &mut stdout, r#"{"type":"read","msg_id":3}"#);
    let all = (0..100)
        .map(|value| value.to_string())
        .collect::<Vec<_>>()
        .join(",");
    assert!(reply.contains(&format!("\"value\":[{all}]")), "{reply}");
    drop(child.stdin.take());
    assert!(child.wait().unwrap().success());
    std::fs::remove_dir_all(&directory).unwrap();
}

#[test]
fn reports_invalid_node_or_seed() {
    let output = node().arg("ekko").output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        !output.status.success() && text.contains("did you mean `echo`?"),
        "{text}"
    );
    let output = node()
        .arg("echo")
        .env("SWELKIE_SEED", "seven")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        !output.status.success() && text.contains("invalid SWELKIE_SEED \"seven\""),
        "{text}"
    );
}
