//! Reads the starts and ends of faults from `history.jsonl`.

use std::io::{self, BufRead};

use swelkie_engine::journal::HistoryRecord;
use swelkie_faults::FaultEdge;
use swelkie_protocol::Time;

/// A fault that has started, as far as the history describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartedFault {
    /// The name of the fault.
    pub name: String,
    /// A short description, such as `kill n0`.
    pub summary: String,
    /// The start time.
    pub start: Time,
    /// The end time, or `None` if the history has no end event.
    pub end: Option<Time>,
}

/// Returns the faults that the nemesis started.
pub(super) fn from_history(history: impl BufRead) -> io::Result<Vec<StartedFault>> {
    let mut faults: Vec<StartedFault> = Vec::new();
    for line in history.split(b'\n') {
        let line = line?;
        let Some(HistoryRecord::Fault(event)) = HistoryRecord::parse(&line) else {
            continue;
        };
        match event.edge {
            FaultEdge::Start => faults.push(StartedFault {
                name: event.name.into_owned(),
                summary: event.summary.into_owned(),
                start: Time(event.time),
                end: None,
            }),
            FaultEdge::End => {
                if let Some(fault) = faults.iter_mut().rfind(|fault| fault.name == event.name) {
                    fault.end = Some(Time(event.time));
                }
            }
        }
    }
    Ok(faults)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_is_active_until_its_end_event() {
        let history = br#"{"time":5,"process":0,"type":"invoke","f":"read","value":null,"op":1,"node":"n0","client":"c1"}
{"time":10,"process":"nemesis","type":"info","f":"begin","value":"kill n0","fault":"kill-1"}
{"time":20,"process":"nemesis","type":"info","f":"begin","value":"partition n0 | n1","fault":"partition-1"}
{"time":30,"process":"nemesis","type":"info","f":"end","value":"kill n0","fault":"kill-1"}
{"time":40,"process":"nemesis","ty"#;
        let faults = from_history(&history[..]).unwrap();
        let actual: Vec<_> = faults
            .iter()
            .map(|fault| (&*fault.name, &*fault.summary, fault.end.map(|time| time.0)))
            .collect();
        assert_eq!(
            actual,
            [
                ("kill-1", "kill n0", Some(30)),
                ("partition-1", "partition n0 | n1", None)
            ]
        );
    }
}
