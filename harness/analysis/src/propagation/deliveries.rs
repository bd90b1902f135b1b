//! The bounds that the messages put on the time at which each process of a node got each value.
//!
//! A message *mentions* a value if it lists the value in a field that may deliver it. Such a field
//! may instead be a digest, unless the reads have proven that it delivers:
//!
//! ```text
//!   digest.ids [7]     digest.ids [7]     push.values [7] (proven)     missing.values [7]
//!        ├──────────────── window ───────────────┤
//! ```

use rustc_hash::FxHashMap;
use swelkie_checkers::{Nanos, ValueId};

/// What is known about the field in which a message lists a value.
#[derive(Clone, Copy)]
pub(super) enum Evidence {
    /// The field delivers values. So does a client's request.
    Proven,
    /// The field with this number may be a digest.
    Doubtful(u32),
}

/// The period in which one process of a node got a value, if it got the value at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Window {
    /// The time of the first mention.
    pub first: Nanos,
    /// The time of the first proven mention or, without one, of the last field's first mention.
    pub last: Nanos,
    /// `false` if all mentions may have been digests.
    pub is_proven: bool,
    /// The time at which the process was initialized.
    started: Nanos,
    /// One bit for each doubtful field that has mentioned the value.
    fields: u32,
}

impl Window {
    /// Returns the window of a proven delivery to a node that had not restarted.
    pub(super) fn exact(time: Nanos) -> Window {
        Window {
            first: time,
            last: time,
            is_proven: true,
            started: 0,
            fields: 0,
        }
    }

    /// Returns `true` if the window belongs to a process that came after the node went `down`.
    pub(crate) fn is_after(&self, down: Nanos) -> bool {
        // In simulation, a delivery, a kill, a restart and another delivery can have the same time.
        (self.first, self.started) >= (down, down)
    }
}

/// The windows of the pairs of value and node for which one time does not tell the whole story.
#[derive(Default)]
pub(super) struct Deliveries(FxHashMap<(ValueId, u32), Vec<Window>>);

/// A message's mention of a value, as its recipient gets it.
pub(super) struct Mention {
    pub value: ValueId,
    pub evidence: Evidence,
    pub node: u32,
    pub time: Nanos,
    /// The time at which the node's process was initialized, or 0 for its first process.
    pub started: Nanos,
}

impl Deliveries {
    /// Starts the windows of a pair with the delivery at `time`, unless the pair already has some.
    pub(super) fn keep(&mut self, value: ValueId, node: u32, time: Nanos) {
        let entry = self.0.entry((value, node));
        entry.or_insert_with(|| vec![Window::exact(time)]);
    }

    /// Records a `mention`. `returned` is the end of the read from which on the node had the value.
    pub(super) fn record(&mut self, mention: &Mention, returned: Option<Nanos>) {
        let Mention { time, started, .. } = *mention;
        let windows = self.0.entry((mention.value, mention.node)).or_default();
        if windows.last().is_none_or(|last| last.started != started) {
            // Most pairs have a single window, and a vector would make room for four.
            windows.reserve_exact(usize::from(windows.is_empty()));
            windows.push(Window {
                is_proven: false,
                started,
                ..Window::exact(time)
            });
        }

        let newest = windows.len() - 1;
        let window = &mut windows[newest];
        let is_too_late = returned.is_some_and(|returned| (window.first..time).contains(&returned));
        if window.is_proven || is_too_late {
            return;
        }
        match mention.evidence {
            Evidence::Proven => window.is_proven = true,
            Evidence::Doubtful(field) => {
                // A field that has no bit of its own counts as new each time, which is safe.
                let bit = 1_u32.checked_shl(field).unwrap_or(0);
                if window.fields & bit != 0 {
                    return;
                }
                window.fields |= bit;
            }
        }
        window.last = time;
    }

    /// Returns the windows of a pair in order, if it has any.
    pub(super) fn get(&self, value: ValueId, node: usize) -> Option<&[Window]> {
        self.0.get(&(value, node as u32)).map(Vec::as_slice)
    }
}
