//! An echo node that sends its current time and a random number to a random peer every 100 ms.
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, UNIX_EPOCH};

fn between<'a>(line: &'a str, prefix: &str, terminators: &[char]) -> Option<&'a str> {
    line.split_once(prefix)?.1.split(terminators).next()
}

pub fn tick(init: &str) -> String {
    let node_id = between(init, "\"node_id\":", &[',', '}']).unwrap();
    let peers: Vec<_> = between(init, "\"node_ids\":[", &[']']).unwrap().split(',').collect();
    let random = RandomState::new().hash_one(0);
    let time = UNIX_EPOCH.elapsed().unwrap().as_nanos();
    let peer = peers[random as usize % peers.len()];
    format!(r#"{{"src":{node_id},"dest":{peer},"body":{{"type":"tick","time":{time},"random":{random}}}}}"#)
}

pub fn reply(line: &str) -> Option<String> {
    let field = |name| between(line, &format!("\"{name}\":"), &[',', '}']);
    let (kind, echo) = (field("type")?.trim_matches('"'), field("echo").unwrap_or("null"));
    let body = format!(r#"{{"type":"{kind}_ok","in_reply_to":{},"echo":{echo}}}"#, field("msg_id")?);
    Some(format!(r#"{{"src":{},"dest":{},"body":{body}}}"#, field("dest")?, field("src")?))
}

fn main() {
    for line in std::io::stdin().lines().map(Result::unwrap) {
        if let Some(reply) = reply(&line) {
            println!("{reply}");
        }
        if line.contains("node_ids") {
            std::thread::spawn(move || loop {
                std::thread::sleep(Duration::from_millis(100));
                println!("{}", tick(&line));
            });
        }
    }
}
