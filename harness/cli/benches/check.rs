//! Measures `swelkie check` on histories of up to a million operations, including parsing.
//!
//!     cargo bench -p swelkie-cli --bench check
//!
//! Ten clients use one store, which is either correct or returns stale reads near the end. The
//! command uses one core and may use 3 GB of memory. Its time should be linear in the history's
//! size.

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

/// An in-memory store from which histories are generated.
struct Store {
    rng_state: u64,
    /// The values written so far, by key.
    written: BTreeMap<u64, Vec<u64>>,
    last_value: u64,
    /// The number of log entries that each client has polled, by client and key.
    polled: BTreeMap<(usize, u64), usize>,
}

impl Store {
    fn random_below(&mut self, bound: u64) -> u64 {
        self.rng_state = self
            .rng_state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.rng_state >> 33) % bound
    }

    fn write(&mut self, key: u64) -> u64 {
        self.last_value += 1;
        self.written.entry(key).or_default().push(self.last_value);
        self.last_value
    }

    fn read(&self, key: u64, stale: bool) -> Option<u64> {
        let values = self.written.get(&key)?;
        values.iter().rev().nth(usize::from(stale) * 2).copied()
    }
}

fn json(value: Option<u64>) -> String {
    value.map_or("null".to_owned(), |value| value.to_string())
}

/// An operation: its `f`, the value of its invocation and the value of its completion.
type Operation = (&'static str, String, String);

/// Generates a register read or write. Values are unique if `unique`, and otherwise in `0..5`.
fn register(store: &mut Store, keys: u64, unique: bool, stale: bool) -> Operation {
    let key = store.random_below(keys);
    if store.random_below(2) == 0 || stale {
        let value = store
            .read(key, stale)
            .map(|value| if unique { value } else { value % 5 });
        return (
            "read",
            format!("[{key},null]"),
            format!("[{key},{}]", json(value)),
        );
    }
    if !unique {
        store.last_value += store.random_below(5);
    }
    let value = store.write(key);
    let value = if unique { value } else { value % 5 };
    let written = format!("[{key},{value}]");
    ("write", written.clone(), written)
}

/// Generates a transaction of up to four micro-operations on a sliding window of ten keys. Each key
/// is written about 16 times.
fn transaction(store: &mut Store, lists: bool, stale: bool) -> Operation {
    let (mut request, mut response) = (Vec::new(), Vec::new());
    for _ in 0..=store.random_below(4) {
        let key = store.last_value / 16 + store.random_below(10);
        if store.random_below(2) == 0 || stale {
            request.push(format!(r#"["r",{key},null]"#));
            let observed = match store.written.get(&key) {
                Some(values) if lists => {
                    format!("{:?}", &values[..values.len() - usize::from(stale)])
                }
                _ => json(store.read(key, stale)),
            };
            response.push(format!(r#"["r",{key},{observed}]"#));
        } else {
            let write = if lists { "append" } else { "w" };
            let value = store.write(key);
            request.push(format!(r#"["{write}",{key},{value}]"#));
            response.push(
                request
                    .last()
                    .expect("the request was pushed above")
                    .clone(),
            );
        }
    }
    (
        "txn",
        format!("[{}]", request.join(",")),
        format!("[{}]", response.join(",")),
    )
}

/// Generates a send or poll for logs of about 16 entries. A poll returns the new entries of one
/// log.
fn log(store: &mut Store, client: usize) -> Operation {
    let key = store.last_value / 16 + store.random_below(2);
    if store.random_below(2) == 0 {
        return poll(store, client, key);
    }
    let value = store.write(key);
    let offset = store.written[&key].len() - 1;
    let request = format!(r#"[["send","{key}",{value}]]"#);
    (
        "send",
        request,
        format!(r#"[["send","{key}",[{offset},{value}]]]"#),
    )
}

fn poll(store: &mut Store, client: usize, key: u64) -> Operation {
    let values = store.written.get(&key).map_or(&[][..], Vec::as_slice);
    let before = store
        .polled
        .insert((client, key), values.len())
        .unwrap_or(0);
    let entries: Vec<_> = values.iter().enumerate().skip(before).collect();
    let entries = serde_json::to_string(&entries).expect("JSON");
    (
        "poll",
        r#"[["poll"]]"#.to_owned(),
        format!(r#"[["poll",{{"{key}":{entries}}}]]"#),
    )
}

/// Writes a history of `count` operations, in which `percent_indeterminate` percent of the writes
/// end in `info`. For `kafka`, an additional client finally polls every log.
fn record(
    path: &Path,
    workload: &str,
    count: usize,
    percent_indeterminate: u64,
    mut generate: impl FnMut(&mut Store, usize, usize) -> Operation,
) {
    let mut out = BufWriter::new(File::create(path).expect("the history file is created"));
    let mut store = Store {
        rng_state: 7,
        written: BTreeMap::new(),
        last_value: 0,
        polled: BTreeMap::new(),
    };
    let mut clients: Vec<(usize, Option<Operation>)> =
        (0..CLIENTS).map(|client| (client, None)).collect();
    let mut completed = 0;
    while completed < count {
        let client = store.random_below(CLIENTS as u64) as usize;
        let process = clients[client].0;
        let mut line = |kind, f, value: &str| {
            writeln!(
                out,
                r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#
            )
            .expect("the history is written");
        };
        if let Some((f, request, response)) = clients[client].1.take() {
            let is_indeterminate =
                f != "read" && f != "poll" && store.random_below(100) < percent_indeterminate;
            match is_indeterminate {
                true => line("info", f, &request),
                false => line("ok", f, &response),
            }
            clients[client].0 += if is_indeterminate { CLIENTS } else { 0 };
            completed += 1;
        } else {
            let operation = generate(&mut store, client, completed);
            line("invoke", operation.0, &operation.1);
            clients[client].1 = Some(operation);
        }
    }
    if workload == "kafka" {
        for key in store.written.keys().copied().collect::<Vec<_>>() {
            let (f, request, response) = poll(&mut store, CLIENTS, key);
            for (kind, value) in [("invoke", request), ("ok", response)] {
                writeln!(
                    out,
                    r#"{{"process":999999999,"type":"{kind}","f":"{f}","value":{value}}}"#
                )
                .expect("the history is written");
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
    generate: impl FnMut(&mut Store, usize, usize) -> Operation,
) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("history.jsonl");
    let percent_indeterminate = if count > 100_000 { 5 } else { 1 };
    record(&path, workload, count, percent_indeterminate, generate);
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
    check(bencher, "lin-kv", count, INVALID, |store, _, completed| {
        register(store, 100, false, completed + 100 > count)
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
        |store, _, completed| transaction(store, true, completed + 100 > count),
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
