//! `swelkie check` on histories of up to a million operations, parsing included.
//!
//!     cargo bench -p swelkie --bench check
//!
//! Ten clients use one store, which is either correct or returns stale reads near the end. The
//! command uses one core and may use 3 GB of memory. Its time should be linear in the history's size.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use divan::Bencher;

const CLIENTS: usize = 10;

/// Exit statuses of `swelkie check`.
const VALID: i32 = 0;
const INVALID: i32 = 1;

/// A store, and what clients ask of it.
struct Store {
    dice: u64,
    /// By key: the values written so far.
    written: BTreeMap<u64, Vec<u64>>,
    next: u64,
    /// By client and log: how much of it was shown.
    shown: BTreeMap<(usize, u64), usize>,
}

impl Store {
    fn dice(&mut self, bound: u64) -> u64 {
        self.dice = self
            .dice
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.dice >> 33) % bound
    }

    fn write(&mut self, key: u64) -> u64 {
        self.next += 1;
        self.written.entry(key).or_default().push(self.next);
        self.next
    }

    fn last(&self, key: u64, stale: bool) -> Option<u64> {
        let values = self.written.get(&key)?;
        values.iter().rev().nth(usize::from(stale) * 2).copied()
    }
}

fn json(value: Option<u64>) -> String {
    value.map_or("null".to_owned(), |value| value.to_string())
}

/// What is asked, with what, and what is answered.
type Asked = (&'static str, String, String);

/// Registers: reads, writes of new values and of 0 to 4.
fn register(store: &mut Store, keys: u64, new: bool, stale: bool) -> Asked {
    let key = store.dice(keys);
    if store.dice(2) == 0 || stale {
        let value = store
            .last(key, stale)
            .map(|value| if new { value } else { value % 5 });
        return (
            "read",
            format!("[{key},null]"),
            format!("[{key},{}]", json(value)),
        );
    }
    if !new {
        store.next += store.dice(5);
    }
    let value = store.write(key);
    let value = if new { value } else { value % 5 };
    let written = format!("[{key},{value}]");
    ("write", written.clone(), written)
}

/// Up to four steps on ten keys, each written 16 times.
fn transaction(store: &mut Store, lists: bool, stale: bool) -> Asked {
    let (mut asked, mut answered) = (Vec::new(), Vec::new());
    for _ in 0..=store.dice(4) {
        let key = store.next / 16 + store.dice(10);
        if store.dice(2) == 0 || stale {
            asked.push(format!(r#"["r",{key},null]"#));
            let shown = match store.written.get(&key) {
                Some(values) if lists => {
                    format!("{:?}", &values[..values.len() - usize::from(stale)])
                }
                _ => json(store.last(key, stale)),
            };
            answered.push(format!(r#"["r",{key},{shown}]"#));
        } else {
            let write = if lists { "append" } else { "w" };
            let value = store.write(key);
            asked.push(format!(r#"["{write}",{key},{value}]"#));
            answered.push(asked.last().expect("just pushed").clone());
        }
    }
    (
        "txn",
        format!("[{}]", asked.join(",")),
        format!("[{}]", answered.join(",")),
    )
}

/// Logs of 16 messages; a poll shows what is new in one of them.
fn log(store: &mut Store, client: usize) -> Asked {
    let key = store.next / 16 + store.dice(2);
    if store.dice(2) == 0 {
        return poll(store, client, key);
    }
    let value = store.write(key);
    let offset = store.written[&key].len() - 1;
    let asked = format!(r#"[["send","{key}",{value}]]"#);
    (
        "send",
        asked,
        format!(r#"[["send","{key}",[{offset},{value}]]]"#),
    )
}

fn poll(store: &mut Store, client: usize, key: u64) -> Asked {
    let values = store.written.get(&key).map_or(&[][..], Vec::as_slice);
    let before = store.shown.insert((client, key), values.len()).unwrap_or(0);
    let entries: Vec<_> = values.iter().enumerate().skip(before).collect();
    let entries = serde_json::to_string(&entries).expect("JSON");
    (
        "poll",
        r#"[["poll"]]"#.to_owned(),
        format!(r#"[["poll",{{"{key}":{entries}}}]]"#),
    )
}

/// Records so many operations, of which some are never answered; in the end one more client sees
/// all logs.
fn record(
    path: &Path,
    workload: &str,
    count: usize,
    unanswered: u64,
    mut ask: impl FnMut(&mut Store, usize, usize) -> Asked,
) {
    let mut out = BufWriter::new(File::create(path).expect("a file"));
    let mut store = Store {
        dice: 7,
        written: BTreeMap::new(),
        next: 0,
        shown: BTreeMap::new(),
    };
    let mut clients: Vec<(usize, Option<Asked>)> =
        (0..CLIENTS).map(|client| (client, None)).collect();
    let mut done = 0;
    while done < count {
        let client = store.dice(CLIENTS as u64) as usize;
        let process = clients[client].0;
        let mut line = |kind, f, value: &str| {
            writeln!(
                out,
                r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#
            )
            .expect("written");
        };
        if let Some((f, asked, answered)) = clients[client].1.take() {
            let lost = f != "read" && f != "poll" && store.dice(100) < unanswered;
            match lost {
                true => line("info", f, &asked),
                false => line("ok", f, &answered),
            }
            clients[client].0 += if lost { CLIENTS } else { 0 };
            done += 1;
        } else {
            let asked = ask(&mut store, client, done);
            line("invoke", asked.0, &asked.1);
            clients[client].1 = Some(asked);
        }
    }
    if workload == "kafka" {
        for key in store.written.keys().copied().collect::<Vec<_>>() {
            let (f, asked, answered) = poll(&mut store, CLIENTS, key);
            for (kind, value) in [("invoke", asked), ("ok", answered)] {
                writeln!(
                    out,
                    r#"{{"process":999999999,"type":"{kind}","f":"{f}","value":{value}}}"#
                )
                .expect("written");
            }
        }
    }
}

/// Records a history of `count` operations and measures the command that checks it.
fn check(
    bencher: Bencher,
    workload: &str,
    count: usize,
    status: i32,
    ask: impl FnMut(&mut Store, usize, usize) -> Asked,
) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("history.jsonl");
    let percent_unanswered = if count > 100_000 { 5 } else { 1 };
    record(&path, workload, count, percent_unanswered, ask);
    let script = format!("ulimit -v 3000000; exec \"$0\" check -w {workload} \"$1\"");
    let mut command = Command::new("sh");
    command
        .args(["-c", &script, env!("CARGO_BIN_EXE_swelkie")])
        .arg(&path)
        .stderr(Stdio::inherit());
    bencher.counter(count).bench_local(|| {
        let output = command.output().expect("swelkie starts");
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(status), "{stdout}");
    });
}

fn main() {
    divan::main();
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn lin_kv_unique_values(bencher: Bencher, count: usize) {
    check(bencher, "lin-kv", count, VALID, |store, _, _| {
        register(store, 1, true, false)
    });
}

#[divan::bench(args = [1_000, 10_000, 100_000], sample_count = 3, sample_size = 1)]
fn lin_kv_repeated_values(bencher: Bencher, count: usize) {
    check(bencher, "lin-kv", count, VALID, |store, _, _| {
        register(store, 100, false, false)
    });
}

#[divan::bench(args = [1_000, 10_000, 100_000], sample_count = 3, sample_size = 1)]
fn lin_kv_stale_reads(bencher: Bencher, count: usize) {
    check(bencher, "lin-kv", count, INVALID, |store, _, done| {
        register(store, 100, false, done + 100 > count)
    });
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn txn_list_append(bencher: Bencher, count: usize) {
    check(bencher, "txn-list-append", count, VALID, |store, _, _| {
        transaction(store, true, false)
    });
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn txn_list_append_stale_reads(bencher: Bencher, count: usize) {
    check(
        bencher,
        "txn-list-append",
        count,
        INVALID,
        |store, _, done| transaction(store, true, done + 100 > count),
    );
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn txn_rw_register(bencher: Bencher, count: usize) {
    check(bencher, "txn-rw-register", count, VALID, |store, _, _| {
        transaction(store, false, false)
    });
}

#[divan::bench(args = [5_000, 50_000, 500_000], sample_count = 3, sample_size = 1)]
fn kafka(bencher: Bencher, count: usize) {
    check(bencher, "kafka", count, VALID, |store, client, _| {
        log(store, client)
    });
}
