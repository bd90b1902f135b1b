//! Measures `swelkie check` on histories of up to a million operations, including parsing.
//!
//!     cargo bench -p swelkie-cli --bench check
//!
//! Ten clients use one store, which is either correct or returns stale reads near the end. The
//! command uses one core and may use 3 GB of memory. Its time should be linear in the history's
//! size.
//!
//! # Results
//! The times are medians from a virtual machine with two AMD EPYC cores, on which single runs vary
//! by up to 50%.
//!
//! | history | operations | time |
//! |---|---|---|
//! | `lin-kv`, one key, unique values | 1,000,000 | 1.3 s |
//! | `lin-kv`, 100 keys, repeated values | 100,000 | 0.10 s |
//! | `kafka` | 500,000 | 2.7 s |
//! | `txn-list-append` | 1,000,000 | 7.9 s |
//! | `txn-rw-register` | 1,000,000 | 9.3 s |
//!
//! Writes with an unknown outcome make a history harder to check. They make up 1% of the writes in
//! the second row, and 5% in the other rows. For transaction histories of this size, the exact
//! check of isolation may not finish.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use divan::Bencher;
use swelkie::ExitStatus;

const CLIENTS: usize = 10;

/// The number of writes after which the workload moves on to the next key.
const WRITES_PER_KEY: u64 = 16;

/// The number of operations at the end of an invalid history that are stale reads.
const STALE_OPERATIONS: usize = 100;

/// The number of values of a register whose values repeat.
const REPEATED_VALUES: u64 = 5;

/// The process that polls every log at the end of a `kafka` history.
const FINAL_PROCESS: usize = 999_999_999;

/// The kind of history to generate.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Workload {
    /// One register, in which every value is written once.
    UniqueRegister,
    /// A hundred registers, with values in `0..REPEATED_VALUES`.
    RepeatedRegisters,
    ListTransactions,
    RegisterTransactions,
    Kafka,
}

impl Workload {
    fn name(self) -> &'static str {
        match self {
            Workload::UniqueRegister | Workload::RepeatedRegisters => "lin-kv",
            Workload::ListTransactions => "txn-list-append",
            Workload::RegisterTransactions => "txn-rw-register",
            Workload::Kafka => "kafka",
        }
    }
}

/// The behavior of the store.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reads {
    Current,
    /// Every operation is a read, and misses the latest writes.
    Stale,
}

/// A history to generate and check.
#[derive(Clone, Copy)]
struct Case {
    workload: Workload,
    /// The number of operations.
    count: usize,
    /// The behavior of the last [`STALE_OPERATIONS`] operations.
    last_reads: Reads,
}

/// An operation, with its values as JSON.
struct Operation {
    f: &'static str,
    request: String,
    response: String,
}

impl Operation {
    fn is_read_only(&self) -> bool {
        matches!(self.f, "read" | "poll")
    }

    /// Writes an event of the given `kind` as a line of a history.
    fn write_event(&self, out: &mut impl Write, process: usize, kind: &str) {
        let f = self.f;
        let value = if kind == "ok" {
            &self.response
        } else {
            &self.request
        };
        writeln!(
            out,
            r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#
        )
        .expect("the history is written");
    }
}

struct Client {
    process: usize,
    in_flight: Option<Operation>,
}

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
    fn new() -> Store {
        Store {
            rng_state: 7,
            written: BTreeMap::new(),
            last_value: 0,
            polled: BTreeMap::new(),
        }
    }

    /// Draws from a linear congruential generator, so that histories do not change with `rand`.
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

    fn read(&self, key: u64, reads: Reads) -> Option<u64> {
        let missed_writes = match reads {
            Reads::Current => 0,
            Reads::Stale => 2,
        };
        let values = self.written.get(&key)?;
        values.iter().rev().nth(missed_writes).copied()
    }

    /// Returns `true` if the next operation is a read.
    fn draw_is_read(&mut self, reads: Reads) -> bool {
        self.random_below(2) == 0 || reads == Reads::Stale
    }

    /// Draws a key from a window of `width` keys, which slides as values are written.
    fn draw_key(&mut self, width: u64) -> u64 {
        self.last_value / WRITES_PER_KEY + self.random_below(width)
    }
}

fn json(value: Option<u64>) -> String {
    value.map_or("null".to_owned(), |value| value.to_string())
}

fn register_read(key: u64, value: Option<u64>) -> Operation {
    Operation {
        f: "read",
        request: format!("[{key},null]"),
        response: format!("[{key},{}]", json(value)),
    }
}

fn register_write(key: u64, value: u64) -> Operation {
    Operation {
        f: "write",
        request: format!("[{key},{value}]"),
        response: format!("[{key},{value}]"),
    }
}

/// Generates an operation of [`Workload::UniqueRegister`].
fn unique_register(store: &mut Store, reads: Reads) -> Operation {
    let key = store.random_below(1);
    if store.draw_is_read(reads) {
        register_read(key, store.read(key, reads))
    } else {
        register_write(key, store.write(key))
    }
}

/// Generates an operation of [`Workload::RepeatedRegisters`].
fn repeated_registers(store: &mut Store, reads: Reads) -> Operation {
    let key = store.random_below(100);
    if store.draw_is_read(reads) {
        let value = store.read(key, reads).map(|value| value % REPEATED_VALUES);
        return register_read(key, value);
    }

    // The store's values are consecutive. Skipping some makes their remainders random.
    store.last_value += store.random_below(REPEATED_VALUES);
    register_write(key, store.write(key) % REPEATED_VALUES)
}

/// Generates a transaction of up to four micro-operations on a sliding window of ten keys.
fn transaction(store: &mut Store, workload: Workload, reads: Reads) -> Operation {
    let has_lists = workload == Workload::ListTransactions;
    let mut request = Vec::new();
    let mut response = Vec::new();

    for _ in 0..=store.random_below(4) {
        let key = store.draw_key(10);
        if store.draw_is_read(reads) {
            let observed = match store.written.get(&key) {
                Some(list) if has_lists => match reads {
                    Reads::Current => format!("{list:?}"),
                    Reads::Stale => format!("{:?}", &list[..list.len() - 1]),
                },
                _ => json(store.read(key, reads)),
            };
            request.push(format!(r#"["r",{key},null]"#));
            response.push(format!(r#"["r",{key},{observed}]"#));
        } else {
            let function = if has_lists { "append" } else { "w" };
            let write = format!(r#"["{function}",{key},{}]"#, store.write(key));
            request.push(write.clone());
            response.push(write);
        }
    }

    Operation {
        f: "txn",
        request: format!("[{}]", request.join(",")),
        response: format!("[{}]", response.join(",")),
    }
}

/// Generates a send or a poll on a sliding window of two logs.
fn send_or_poll(store: &mut Store, client: usize) -> Operation {
    let key = store.draw_key(2);
    if store.draw_is_read(Reads::Current) {
        return poll(store, client, key);
    }

    let value = store.write(key);
    let offset = store.written[&key].len() - 1;
    Operation {
        f: "send",
        request: format!(r#"[["send","{key}",{value}]]"#),
        response: format!(r#"[["send","{key}",[{offset},{value}]]]"#),
    }
}

/// Generates a poll that returns the entries of one log that `client` has not seen.
fn poll(store: &mut Store, client: usize, key: u64) -> Operation {
    let log = store.written.get(&key).map_or(&[][..], Vec::as_slice);
    let seen = store.polled.insert((client, key), log.len()).unwrap_or(0);
    let entries: Vec<_> = log.iter().enumerate().skip(seen).collect();
    Operation {
        f: "poll",
        request: r#"[["poll"]]"#.to_owned(),
        response: format!(r#"[["poll",{{"{key}":{}}}]]"#, serde_json::json!(entries)),
    }
}

impl Case {
    fn valid(workload: Workload, count: usize) -> Case {
        Case {
            workload,
            count,
            last_reads: Reads::Current,
        }
    }

    fn with_stale_reads(workload: Workload, count: usize) -> Case {
        Case {
            workload,
            count,
            last_reads: Reads::Stale,
        }
    }

    /// Generates the next operation of `client`, after `completed` operations of all clients.
    fn generate(self, store: &mut Store, client: usize, completed: usize) -> Operation {
        let is_near_end = completed + STALE_OPERATIONS > self.count;
        let reads = if is_near_end {
            self.last_reads
        } else {
            Reads::Current
        };
        match self.workload {
            Workload::UniqueRegister => unique_register(store, reads),
            Workload::RepeatedRegisters => repeated_registers(store, reads),
            Workload::ListTransactions | Workload::RegisterTransactions => {
                transaction(store, self.workload, reads)
            }
            Workload::Kafka => send_or_poll(store, client),
        }
    }

    /// Writes the history, in which a few percent of the writes end in `info`.
    fn record(self, path: &Path) {
        let percent_indeterminate = if self.count > 100_000 { 5 } else { 1 };
        let mut out = BufWriter::new(File::create(path).expect("the history file is created"));
        let mut store = Store::new();
        let mut clients: Vec<Client> = (0..CLIENTS)
            .map(|process| Client {
                process,
                in_flight: None,
            })
            .collect();

        let mut completed = 0;
        while completed < self.count {
            let index = store.random_below(CLIENTS as u64) as usize;
            let client = &mut clients[index];
            let Some(operation) = client.in_flight.take() else {
                let operation = self.generate(&mut store, index, completed);
                operation.write_event(&mut out, client.process, "invoke");
                client.in_flight = Some(operation);
                continue;
            };

            if !operation.is_read_only() && store.random_below(100) < percent_indeterminate {
                operation.write_event(&mut out, client.process, "info");
                // A process ends with an indeterminate operation.
                client.process += CLIENTS;
            } else {
                operation.write_event(&mut out, client.process, "ok");
            }
            completed += 1;
        }

        if self.workload == Workload::Kafka {
            write_final_polls(&mut out, &mut store);
        }
    }

    /// Records the history and measures the command that checks it.
    fn measure(self, bencher: Bencher) {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("history.jsonl");
        self.record(&path);

        let workload = self.workload.name();
        let script = format!("ulimit -v 3000000; exec \"$0\" check -w {workload} \"$1\"");
        let mut command = Command::new("sh");
        command
            .args(["-c", &script, env!("CARGO_BIN_EXE_swelkie")])
            .arg(&path)
            .stderr(Stdio::inherit());
        let expected = match self.last_reads {
            Reads::Current => ExitStatus::Success,
            Reads::Stale => ExitStatus::Failure,
        };

        bencher.counter(self.count).bench_local(|| {
            let output = command.output().expect("swelkie starts");
            let stdout = String::from_utf8_lossy(&output.stdout);
            assert_eq!(
                output.status.code(),
                Some(expected.code().into()),
                "{stdout}"
            );
        });
    }
}

/// Polls every log from its start, with an additional client.
fn write_final_polls(out: &mut impl Write, store: &mut Store) {
    let keys: Vec<u64> = store.written.keys().copied().collect();
    for key in keys {
        let operation = poll(store, CLIENTS, key);
        operation.write_event(out, FINAL_PROCESS, "invoke");
        operation.write_event(out, FINAL_PROCESS, "ok");
    }
}

fn main() {
    divan::main();
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn lin_kv_unique_values(bencher: Bencher, count: usize) {
    Case::valid(Workload::UniqueRegister, count).measure(bencher);
}

#[divan::bench(args = [1_000, 10_000, 100_000], sample_count = 3, sample_size = 1)]
fn lin_kv_repeated_values(bencher: Bencher, count: usize) {
    Case::valid(Workload::RepeatedRegisters, count).measure(bencher);
}

#[divan::bench(args = [1_000, 10_000, 100_000], sample_count = 3, sample_size = 1)]
fn lin_kv_stale_reads(bencher: Bencher, count: usize) {
    Case::with_stale_reads(Workload::RepeatedRegisters, count).measure(bencher);
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn txn_list_append(bencher: Bencher, count: usize) {
    Case::valid(Workload::ListTransactions, count).measure(bencher);
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn txn_list_append_stale_reads(bencher: Bencher, count: usize) {
    Case::with_stale_reads(Workload::ListTransactions, count).measure(bencher);
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 3, sample_size = 1)]
fn txn_rw_register(bencher: Bencher, count: usize) {
    Case::valid(Workload::RegisterTransactions, count).measure(bencher);
}

#[divan::bench(args = [5_000, 50_000, 500_000], sample_count = 3, sample_size = 1)]
fn kafka(bencher: Bencher, count: usize) {
    Case::valid(Workload::Kafka, count).measure(bencher);
}
