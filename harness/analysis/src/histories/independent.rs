//! Histories of independent keys, as `jepsen.independent` records them.
//!
//! Each event has a `key` field, or the value `[key, value]`. The events of each key are a history
//! of their own, which is checked alone.

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_checkers::{CaveatKind, History, Metric, Validity, Verdict, stats};
use swelkie_protocol::text::{counted, list, short};
use swelkie_workloads::Workload;

use super::error::{Error, EventError};
use super::event::{Event, name};
use super::initial::InitialValue;
use super::reader::{Reader, Recording};
use super::sequence::{Sequence, Stamp, Survey};
use super::verdict::check_recording;

/// The maximum number of keys to list by name.
const MAX_KEYS: usize = 10;

/// Reads the history of each key, in order of appearance. The keys are canonical JSON.
pub(super) fn read(
    sequence: Sequence,
    workload: &dyn Workload,
    initial: Option<&InitialValue>,
) -> Result<(Vec<(String, Recording)>, Survey), Error> {
    let mut router = Router {
        workload,
        initial,
        readers: Vec::new(),
        indices: FxHashMap::default(),
        pending: FxHashMap::default(),
        has_faults: false,
    };
    let survey = sequence.read(|event, stamp| router.on_event(event, stamp))?;

    let readers = router.readers.into_iter();
    let recordings = readers.map(|(key, reader)| (key, reader.finish(survey)));
    Ok((recordings.collect(), survey))
}

/// Passes each event to the reader of its key.
struct Router<'a> {
    workload: &'a dyn Workload,
    initial: Option<&'a InitialValue>,
    readers: Vec<(String, Reader<'a>)>,
    /// The index into `readers` of each key.
    indices: FxHashMap<String, usize>,
    /// The index into `readers` of each process with a pending operation.
    pending: FxHashMap<Option<u64>, usize>,
    has_faults: bool,
}

impl Router<'_> {
    fn on_event(&mut self, mut event: Event, stamp: Stamp) -> Result<(), EventError> {
        let Ok(process) = event.process.map(str::parse).transpose() else {
            Reader::new(self.workload, None).on_event(&event, stamp)?;
            if !self.has_faults {
                self.has_faults = true;
                for (_, reader) in &mut self.readers {
                    reader.note_fault();
                }
            }
            return Ok(());
        };

        let kind = name(event.kind);
        let key = event.take_key();
        let index = match (self.pending.remove(&process), key) {
            // Route a failure by its process alone, because its value need not repeat the key of
            // its invocation.
            (Some(index), _) if kind.as_deref() != Some("ok") => index,
            (Some(index), Some(key)) if key != self.readers[index].0 => {
                return Err(EventError::WrongKey {
                    found: short(key),
                    invoked: short(&self.readers[index].0),
                });
            }
            (Some(index), _) => index,
            (None, Some(key)) => self.index_of(key),
            (None, None) => return Err(EventError::MissingKey),
        };
        if kind.as_deref() == Some("invoke") {
            self.pending.insert(process, index);
        }
        self.readers[index].1.on_event(&event, stamp)
    }

    fn index_of(&mut self, key: String) -> usize {
        *self.indices.entry(key).or_insert_with_key(|key| {
            let mut reader = Reader::new(self.workload, self.initial);
            if self.has_faults {
                reader.note_fault();
            }
            self.readers.push((key.clone(), reader));
            self.readers.len() - 1
        })
    }
}

/// Checks each key, and combines the verdicts. Counts are added up.
pub(super) fn check(
    recordings: Vec<(String, Recording)>,
    workload: &dyn Workload,
    initial: Option<&InitialValue>,
) -> Verdict {
    let mut combined = Verdict::valid();
    let mut all = History::default();
    let mut is_timed = true;
    let mut verdicts = Vec::new();
    for (key, recording) in recordings {
        all.operations
            .extend_from_slice(&recording.history.operations);
        is_timed &= !recording.history.untimed;

        let verdict = check_recording(recording, workload, initial);
        for (name, metric) in &verdict.metrics.0 {
            if let Metric::Count(count) = metric {
                let sum = combined.metrics.count_of(name) + count;
                combined.metrics.set(name, Metric::Count(sum));
            }
        }
        verdicts.push((short(key), verdict));
    }
    if is_timed {
        all.operations.sort_by_key(|operation| operation.invoked);
        combined.metrics.0.extend(stats::metrics(&all).0);
    }

    // A key with too few operations causes only a warning, unless all keys have too few. The last
    // keys of a test are usually cut short, which casts no doubt on the others.
    let (untested, mut tested): (Vec<_>, Vec<_>) = verdicts
        .into_iter()
        .partition(|(_, verdict)| is_untested(verdict));
    if tested.is_empty() {
        tested = untested;
    } else if let Some((key, verdict)) = untested.first() {
        let text = format!(
            "there was too little to check in {}; in key {key}, {}",
            describe_keys(untested.iter()),
            verdict.anomalies[0].text
        );
        combined.warn(CaveatKind::UntestedKeys, text);
    }

    tested.sort_by_key(|(_, verdict)| verdict.validity);
    combined.remark = summarize(&tested);

    let mut warned = FxHashSet::default();
    for (key, verdict) in tested {
        combined.validity = combined.validity.min(verdict.validity);
        for mut anomaly in verdict.anomalies {
            anomaly.text = format!("key {key}: {}", anomaly.text);
            combined.anomalies.push(anomaly);
        }
        for warning in verdict.warnings {
            if warned.insert(warning.kind.clone()) {
                let text = format!("first for key {key}: {}", warning.text);
                combined.warn(warning.kind, text);
            }
        }
    }
    combined
}

fn is_untested(verdict: &Verdict) -> bool {
    let mut anomalies = verdict.anomalies.iter();
    verdict.validity == Validity::Unknown && anomalies.all(|anomaly| anomaly.kind.is_unexercised())
}

/// Returns a phrase for the headline. `verdicts` must be sorted from worst to best.
fn summarize(verdicts: &[(String, Verdict)]) -> Option<String> {
    let (first_key, first) = verdicts.first()?;
    let count = counted(verdicts.len() as u64, "independent key", "independent keys");
    let worst = describe_keys(
        verdicts
            .iter()
            .filter(|(_, verdict)| verdict.validity == first.validity),
    );
    Some(match first.validity {
        Validity::Invalid => format!("of {count}, {worst} failed"),
        Validity::Unknown => format!("of {count}, {worst} could not be decided"),
        Validity::Valid => format!(
            "found no anomalies in {count} (key {first_key}: {})",
            first.remark.as_ref()?
        ),
    })
}

/// Formats `key 3` or `keys 3 and 7`.
fn describe_keys<'a>(verdicts: impl Iterator<Item = &'a (String, Verdict)>) -> String {
    let keys: Vec<&str> = verdicts.map(|(key, _)| key.as_str()).collect();
    let noun = if keys.len() == 1 { "key" } else { "keys" };
    format!("{noun} {}", list(&keys, MAX_KEYS))
}
