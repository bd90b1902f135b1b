//! Tests of the stdio runtime, using pipes within the test process.

use std::io::{BufRead, BufReader};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::{self, JoinHandle};

use bytes::Bytes;
use swelkie_protocol::{Body, Message, NodeId};

use super::*;
use crate::builtin::echo::Echo;
use crate::node::Context;
use crate::strategies::flood::Retry;
use crate::strategy::StrategyNode;

/// A temporary data directory that is removed on drop.
struct DataDir(PathBuf);

impl DataDir {
    fn new() -> DataDir {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("swelkie-stdio-{}-{number}", std::process::id());
        let path = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&path).unwrap();
        DataDir(path)
    }

    /// Returns the path of `n1`'s store.
    fn store(&self) -> PathBuf {
        self.0.join("n1").join(STORE_FILE)
    }
}

impl Drop for DataDir {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn process(node: impl Node + 'static, data: Option<&DataDir>) -> StdioNode {
    let host = Host::new(Box::new(node), Seed(1), Vec::new());
    StdioNode::new(host, data.map(|directory| directory.0.clone()))
}

/// A node that runs on its own thread, connected by pipes.
struct PipedNode {
    stdin: Option<File>,
    stdout: BufReader<File>,
    thread: JoinHandle<io::Result<()>>,
}

impl PipedNode {
    fn new(node: impl Node + 'static, data: Option<&DataDir>) -> PipedNode {
        let pipe = || {
            let (reader, writer): (OwnedFd, OwnedFd) = rustix::pipe::pipe().unwrap();
            (File::from(reader), File::from(writer))
        };
        let (input, stdin) = pipe();
        let (stdout, output) = pipe();
        let process = process(node, data);
        let thread = thread::spawn(move || serve(process, None, input, output));
        let mut node = PipedNode {
            stdin: Some(stdin),
            stdout: BufReader::new(stdout),
            thread,
        };
        node.write(
            "{\"id\":1,\"src\":\"c0\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,\
             \"node_id\":\"n1\",\"node_ids\":[\"n1\",\"n2\"]}}\n",
        );
        let init_ok = r#"{"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#;
        assert_eq!(node.read(), init_ok);
        node
    }

    fn write(&mut self, text: &str) {
        self.stdin
            .as_mut()
            .unwrap()
            .write_all(text.as_bytes())
            .unwrap();
    }

    fn read(&mut self) -> String {
        let mut line = String::new();
        self.stdout.read_line(&mut line).unwrap();
        assert_eq!(line.pop(), Some('\n'), "{line:?}");
        line
    }

    /// Closes the input, waits for the node to exit, and returns its remaining output.
    fn finish(mut self) -> String {
        drop(self.stdin.take());
        let mut rest = String::new();
        self.stdout.read_to_string(&mut rest).unwrap();
        self.thread.join().unwrap().unwrap();
        rest
    }
}

fn echo(number: usize) -> String {
    format!(
        r#"{{"src":"c1","dest":"n1","body":{{"type":"echo","echo":{number},"msg_id":{number}}}}}"#
    )
}

fn echo_ok(number: usize) -> String {
    format!(
        r#"{{"src":"n1","dest":"c1","body":{{"type":"echo_ok","echo":{number},"in_reply_to":{number}}}}}"#
    )
}

#[test]
fn handles_lines_split_across_reads() {
    let mut node = PipedNode::new(Echo, None);
    node.write(&format!("{}\n{}\n{}", echo(1), echo(2), &echo(3)[..20]));
    assert_eq!(node.read(), echo_ok(1));
    assert_eq!(node.read(), echo_ok(2));
    node.write(&format!("{}\n{}\n", &echo(3)[20..], echo(4)));
    assert_eq!(node.read(), echo_ok(3));
    assert_eq!(node.read(), echo_ok(4));
    assert_eq!(node.finish(), "");
}

#[test]
fn handles_unterminated_last_line() {
    let directory = DataDir::new();
    let mut node = PipedNode::new(Echo, Some(&directory));
    node.write(&echo(1));
    assert_eq!(node.finish(), format!("{}\n", echo_ok(1)));
    assert!(
        !directory.store().exists(),
        "a node that stores nothing leaves no file"
    );
}

#[test]
fn handles_line_larger_than_buffer() {
    let mut node = PipedNode::new(Echo, None);
    let long = "x".repeat(3 << 20);
    let mut input = node.stdin.take().unwrap();
    let request = format!(
        "{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{\"type\":\"echo\",\"echo\":\"{long}\",\"msg_id\":1}}}}\n"
    );
    let writer = thread::spawn(move || input.write_all(request.as_bytes()).map(|()| input));
    let reply = node.read();
    node.stdin = Some(writer.join().unwrap().unwrap());
    assert!(reply.contains(&long));
    node.write(&format!("{}\n", echo(2)));
    assert_eq!(node.read(), echo_ok(2));
}

#[test]
fn skips_invalid_lines() {
    let mut node = PipedNode::new(Echo, None);
    node.write("\nhello\n{\"src\":\"c1\",\"dest\":\"n1\",\"body\":[]}\n{\"src\":1}\n\u{0}\n");
    node.stdin
        .as_mut()
        .unwrap()
        .write_all(b"\xff\xfe{\n")
        .unwrap();
    node.write(&format!("{}\n", echo(1)));
    assert_eq!(node.read(), echo_ok(1));
}

/// A node that sends a tick to `n2` every 20 ms, and asserts that no timer fires early.
struct Ticker(Time);

impl Node for Ticker {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.0 = cx.now() + Duration::from_millis(20);
        cx.set_timer(Duration::from_millis(20));
    }

    fn receive(&mut self, _message: &Message, _cx: &mut Context) {}

    fn timeout(&mut self, _timer: Timer, cx: &mut Context) {
        assert!(cx.now() >= self.0, "a timer never fires early");
        cx.send(&"n2".into(), &serde_json::json!({"type": "tick"}));
        self.0 = cx.now() + Duration::from_millis(20);
        cx.set_timer(Duration::from_millis(20));
    }
}

#[test]
fn timers_fire_with_and_without_input() {
    let mut node = PipedNode::new(Ticker(Time::ZERO), None);
    let tick = r#"{"src":"n1","dest":"n2","body":{"type":"tick"}}"#;
    for round in 0..5 {
        assert_eq!(node.read(), tick);
        if round > 1 {
            node.write(&format!("{}\n", echo(1)));
        }
    }
}

fn broadcast(value: &str) -> String {
    format!(
        "{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{\"type\":\"broadcast\",\"message\":{value},\"msg_id\":1}}}}\n"
    )
}

/// A `topology` request in which no node has neighbors.
const EMPTY_TOPOLOGY: &str = "{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"topology\",\"topology\":{},\"msg_id\":1}}\n";

/// Starts a node that persists its values and has no neighbors.
fn durable(directory: &DataDir) -> PipedNode {
    let mut node = PipedNode::new(StrategyNode::<Retry>::default(), Some(directory));
    node.write(EMPTY_TOPOLOGY);
    assert!(node.read().contains("topology_ok"));
    node
}

const READ: &str = "{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"type\":\"read\",\"msg_id\":2}}\n";

#[test]
fn acknowledged_values_survive_restart() {
    let directory = DataDir::new();
    let mut node = durable(&directory);
    for value in ["1", "\"two\"", "{\"three\": 3}"] {
        node.write(&broadcast(value));
        assert!(node.read().contains("broadcast_ok"));
        let stored = std::fs::read_to_string(directory.store()).unwrap();
        let record = format!("{{\"rumor\":{value}}}");
        assert_eq!(stored.lines().last(), Some(&*record));
    }
    // The topology is not resent, but the read must still use the broadcast format.
    let mut node = PipedNode::new(StrategyNode::<Retry>::default(), Some(&directory));
    node.write(READ);
    assert!(node.read().contains(r#""messages":[1,"two",{"three": 3}]"#));
}

#[test]
fn discards_truncated_record() {
    let directory = DataDir::new();
    std::fs::create_dir(directory.0.join("n1")).unwrap();
    // The second record is a truncated 2345, which was never acknowledged.
    std::fs::write(directory.store(), "{\"rumor\":1}\n{\"rumor\":23").unwrap();
    let mut node = durable(&directory);
    node.write(&broadcast("4"));
    assert!(node.read().contains("broadcast_ok"));
    assert_eq!(
        std::fs::read_to_string(directory.store()).unwrap(),
        "{\"rumor\":1}\n{\"neighbors\":[]}\n{\"rumor\":4}\n"
    );
    let mut node = durable(&directory);
    node.write(READ);
    assert!(node.read().contains(r#""messages":[1,4]"#));
}

/// A node that sends a body containing a newline to an id that needs escaping.
struct NewlineSender;

impl Node for NewlineSender {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, _message: &Message, cx: &mut Context) {
        let body = Body::from_json(Bytes::from_static(b"{\"type\":\n\"x\"}"));
        cx.send_body(&"a\"b\n".into(), body);
    }
}

#[test]
fn output_is_one_line_per_message() {
    let mut node = PipedNode::new(NewlineSender, None);
    node.write(&format!("{}\n", echo(1)));
    assert_eq!(
        node.read(),
        r#"{"src":"n1","dest":"a\"b\n","body":{"type": "x"}}"#
    );
}

#[test]
fn store_is_written_before_output() {
    /// A writer that asserts that the record is already stored whenever output is written.
    struct Witness(std::path::PathBuf, usize);
    impl Write for Witness {
        fn write(&mut self, sent: &[u8]) -> io::Result<usize> {
            let stored = std::fs::read_to_string(&self.0).unwrap();
            assert!(stored.ends_with("{\"rumor\":7}\n"), "{stored}");
            self.1 += 1;
            Ok(sent.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let directory = DataDir::new();
    let mut process = process(StrategyNode::<Retry>::default(), Some(&directory));
    let init = r#"{"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":[]}}"#;
    process.handle_line(Time::ZERO, init.as_bytes()).unwrap();
    process
        .handle_line(Time::ZERO, EMPTY_TOPOLOGY.as_bytes())
        .unwrap();
    process
        .handle_line(Time::ZERO, broadcast("7").as_bytes())
        .unwrap();
    let mut witness = Witness(directory.store(), 0);
    process.flush(&mut witness).unwrap();
    assert_eq!(witness.1, 1, "all lines in one write");
}

#[test]
fn sync_of_written_records_is_not_deferred() {
    let directory = DataDir::new();
    let (mut store, _) = NodeStore::open(&directory.store()).unwrap();
    store.append(b"1\n");
    store.write().unwrap();

    store.request_sync();
    assert!(store.has_pending());

    store.write().unwrap();
    assert!(!store.has_pending());
}

#[test]
fn error_names_unreadable_store() {
    let directory = DataDir::new();
    std::fs::create_dir_all(directory.store()).unwrap();
    let error = NodeStore::open(&directory.store())
        .err()
        .unwrap()
        .to_string();
    assert!(
        error.contains("cannot read") && error.contains("store.jsonl"),
        "{error}"
    );
}

#[test]
fn persists_nothing_without_data_directory() {
    for _ in 0..2 {
        let mut node = PipedNode::new(StrategyNode::<Retry>::default(), None);
        node.write(EMPTY_TOPOLOGY);
        assert!(node.read().contains("topology_ok"));
        node.write(READ);
        assert!(node.read().contains(r#""messages":[]"#));
        node.write(&broadcast("1"));
        assert!(node.read().contains("broadcast_ok"));
    }
}
