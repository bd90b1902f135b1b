//! The final drain of the `queue` workload, against a broker that is slow, late or unreliable.

use std::time::Duration;

use swelkie::Duplicates;

use crate::common::Run;

const ENQUEUES: &str = "operation = [
    { at = '0s', node = 'n0', f = 'enqueue', value = '0' },
    { at = '0s', node = 'n0', f = 'enqueue', value = '1' },
    { at = '0s', node = 'n0', f = 'enqueue', value = '2' },
]";

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn drain_continues_until_the_verdict_is_known() {
    for (quirk, recovery, duplicates, headline) in [
        ("slow", 1, None, "dequeued all 3"),
        ("hides", 10, None, "dequeued all 3"),
        ("hides", 1, None, "lost"),
        ("flaky", 10, None, "incomplete-drain"),
        ("endless", 1, None, "incomplete-drain"),
        ("redelivers", 10, Some(Duplicates::Forbid), "duplicate"),
    ] {
        let run = Run::script("queue", "broker.py", &[quirk]).with(|options| {
            options.sim = Some(true);
            options.recovery = Some(Duration::from_secs(recovery));
            options.agreement = None;
            options.duplicates = duplicates;
        });
        let found = run.nodes(1).schedule(ENQUEUES).report_unchecked().headline;
        assert!(found.starts_with(headline), "{quirk}: {found}");
    }
}
