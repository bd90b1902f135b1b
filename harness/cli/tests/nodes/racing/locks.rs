//! A server for unique IDs, or for broadcast on one node, with a thread for each request. Its
//! argument names a bug that shows only if a thread is preempted at a lock. Without an argument, it
//! is correct.

use std::io::stdin;
use std::sync::{LazyLock, Mutex};
use std::time::Duration;
use std::{env, thread};

static BUG: LazyLock<String> = LazyLock::new(|| env::args().nth(1).unwrap_or_default());

/// New values, which a timer moves to `STORED`. Both are lists in which a comma precedes each value.
static INBOX: Mutex<String> = Mutex::new(String::new());
static STORED: Mutex<String> = Mutex::new(String::new());

static COUNTER: Mutex<u64> = Mutex::new(0);

fn generate() -> u64 {
    if *BUG == "splits" {
        *COUNTER.lock().unwrap() += 1;
        return *COUNTER.lock().unwrap();
    }
    let mut counter = COUNTER.lock().unwrap();
    *counter += 1;
    *counter
}

fn broadcast(value: &str) {
    if *BUG == "copies" {
        let old = STORED.lock().unwrap().clone();
        *STORED.lock().unwrap() = format!("{old},{value}");
    } else {
        *INBOX.lock().unwrap() += &format!(",{value}");
    }
}

fn flush() {
    let mut stored = STORED.lock().unwrap();
    if *BUG == "clears" {
        *stored += &INBOX.lock().unwrap();
        INBOX.lock().unwrap().clear();
    } else {
        *stored += &std::mem::take(&mut *INBOX.lock().unwrap());
    }
}

fn read() -> String {
    if *BUG == "nests" {
        // The timer takes the same locks in the opposite order.
        let inbox = INBOX.lock().unwrap();
        return STORED.lock().unwrap().clone() + &inbox;
    }
    let stored = STORED.lock().unwrap();
    stored.clone() + &INBOX.lock().unwrap()
}

/// Returns the number or the text of a field, or nothing if `line` lacks it.
fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("\"{name}\":")).unwrap_or_default();
    rest.split([',', '}']).next().unwrap().trim_matches('"')
}

fn handle(line: &str) {
    let (src, kind) = (field(line, "src"), field(line, "type"));
    let node = field(line, "dest");
    let mut body = format!(
        r#""type":"{kind}_ok","in_reply_to":{}"#,
        field(line, "msg_id")
    );
    match kind {
        "broadcast" => broadcast(field(line, "message")),
        "read" => body += &format!(r#","messages":[{}]"#, read().trim_start_matches(',')),
        "generate" => body += &format!(r#","id":"{node}-{}""#, generate()),
        _ => {}
    }

    let reply = format!(r#"{{"src":"{node}","dest":"{src}","body":{{{body}}}}}"#);
    if *BUG == "mixes" {
        print!("{reply}");
        println!();
    } else {
        println!("{reply}");
    }
}

fn main() {
    thread::spawn(|| {
        loop {
            thread::sleep(Duration::from_millis(100));
            flush();
        }
    });
    for line in stdin().lines() {
        thread::spawn(move || handle(&line.unwrap()));
    }
}
