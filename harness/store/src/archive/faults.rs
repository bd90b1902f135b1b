//! Recovers the faults of an unfinished run from `history.jsonl`.

use swelkie_engine::FaultRecord;
use swelkie_faults::Scope;
use swelkie_protocol::Time;

use super::HistoryLine;

/// Returns the faults that the nemesis started. A fault without an end event is still active.
pub(super) fn from_history(history: &[u8]) -> Vec<FaultRecord> {
    let mut faults: Vec<FaultRecord> = Vec::new();
    for line in history.split(|&byte| byte == b'\n') {
        let Some(line) = HistoryLine::parse(line) else {
            continue;
        };
        let Some(name) = line.fault.as_deref() else {
            continue;
        };
        if line.f != "begin" {
            if let Some(fault) = faults.iter_mut().rfind(|fault| fault.name == name) {
                fault.end = Some(Time(line.time));
            }
            continue;
        }
        let summary = line.summary();
        let action = summary.split(' ').next().unwrap_or_default().to_owned();
        faults.push(FaultRecord {
            name: name.to_owned(),
            scope: Scope {
                action: action.into(),
                ..Scope::default()
            },
            summary,
            start: Some(Time(line.time)),
            ..FaultRecord::default()
        });
    }
    faults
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
        let faults = from_history(history);
        let actual: Vec<_> = (faults.iter())
            .map(|fault| {
                (
                    &*fault.name,
                    &*fault.scope.action,
                    fault.end.map(|time| time.0),
                )
            })
            .collect();
        assert_eq!(
            actual,
            [
                ("kill-1", "kill", Some(30)),
                ("partition-1", "partition", None)
            ]
        );
    }
}
