//! The parts of a fault that depend on the course of a run: triggers, message filters and the order
//! of faults. This module only describes them. The engine evaluates them.

use std::fmt;
use std::time::Duration;

use swelkie_protocol::{CallPhase, CrashPoint};

use crate::dynamic::{DynamicTargets, Members, Reference};
use crate::pattern::{LogPattern, Pattern};

/// The parts of a [`Fault`](crate::Fault) that depend on the course of a run. The default is a fault that depends
/// only on the clock.
///
/// ```text
///   time zero, or the end of `after` ─ at ─► armed ─ on ─► active ─ for | until | count ─► ended
/// ```
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reactive {
    /// The name of the fault from whose end [`Fault::at`](crate::Fault::at) counts.
    pub after: Option<String>,
    /// The event that starts the fault once it is armed. Without one, it starts immediately.
    pub on: Option<Trigger>,
    /// The event that ends the fault. Its `times` is always 1.
    pub until: Option<Trigger>,
    /// The messages to which a link fault is limited.
    pub filter: Option<MessageFilter>,
    /// The targets, if they are resolved when the fault starts. See
    /// [`Fault::bind`](crate::Fault::bind).
    pub targets: Option<DynamicTargets>,
    /// `true` if a run can be valid even though the fault never fired.
    pub optional: bool,
}

impl Reactive {
    /// Returns `true` if the fault depends on nothing but the clock.
    #[must_use]
    pub fn is_static(&self) -> bool {
        self.after.is_none()
            && self.filter.is_none()
            && self.targets.is_none()
            && self.triggers().next().is_none()
    }

    /// Returns what the fault waits for, without the nodes that each repeat may choose anew.
    pub(crate) fn conditions(&self) -> impl PartialEq {
        // A fault whose trigger has `within` starts even without the event.
        let awaited = self.triggers().filter(|trigger| trigger.within.is_none());
        let events: Vec<_> = awaited.map(|trigger| &trigger.event).collect();
        let names: Vec<_> = self.references().map(Reference::name).collect();
        (&self.after, &self.filter, events, names, self.optional)
    }

    /// Returns the maximum number of times that the fault starts.
    #[must_use]
    pub fn times(&self) -> u32 {
        self.on.as_ref().map_or(1, |trigger| trigger.times)
    }

    /// Iterates over `on` and `until`.
    pub fn triggers(&self) -> impl Iterator<Item = &Trigger> {
        self.on.iter().chain(&self.until)
    }

    /// Iterates over the dynamic names in the targets and triggers.
    pub fn references(&self) -> impl Iterator<Item = &Reference> {
        let targets = self.targets.iter().flat_map(DynamicTargets::sets);
        let ends = self
            .triggers()
            .flat_map(|trigger| trigger.from.iter().chain(&trigger.to));
        targets.chain(ends).flat_map(|members| &members.dynamic)
    }

    /// Returns `true` if the targets include the [`Reference::Victim`].
    #[must_use]
    pub fn targets_victim(&self) -> bool {
        let mut sets = self.targets.iter().flat_map(DynamicTargets::sets);
        sets.any(|members| members.dynamic.contains(&Reference::Victim))
    }

    /// Iterates over the names of the faults on which this fault depends.
    pub(crate) fn dependencies(&self) -> impl Iterator<Item = &String> {
        let targeted = self.references().filter_map(|reference| match reference {
            Reference::Fault(name) => Some(name),
            _ => None,
        });
        self.after.iter().chain(targeted)
    }
}

/// The `match`, `skip` and `count` of a link fault. Each time the fault starts, it counts the
/// messages on all of its links together.
#[derive(Clone, Debug, PartialEq)]
pub struct MessageFilter {
    /// The pattern that a message must match.
    pub pattern: Pattern,
    /// The number of matching messages that pass before the fault applies.
    pub skip: u64,
    /// The number of matching messages to which the fault applies. `None` is unlimited.
    pub count: Option<u64>,
}

/// A condition that starts or ends a fault.
#[derive(Clone, Debug, PartialEq)]
pub struct Trigger {
    /// The event to wait for.
    pub event: TriggerEvent,
    /// The endpoints that may send the message, write the log line or reach the crash point. `None`
    /// allows all.
    pub from: Option<Members>,
    /// The endpoints that may receive the message. `None` allows all.
    pub to: Option<Members>,
    /// The number of matching events to ignore first.
    pub skip: u64,
    /// The maximum number of times that the trigger fires. At least 1.
    pub times: u32,
    /// The longest wait for a [`TriggerEvent::Disk`], after which the fault starts anyway. There is
    /// no wait at all if none of the nodes in `from` has made a disk call yet.
    pub within: Option<Duration>,
}

impl Trigger {
    /// Returns `true` if only a simulated program can start the fault, by reaching a crash point.
    pub(crate) fn requires_simulation(&self) -> bool {
        matches!(self.event, TriggerEvent::Disk(..)) && self.within.is_none()
    }
}

/// An event in a run that a [`Trigger`] can wait for.
#[derive(Clone, Debug, PartialEq)]
pub enum TriggerEvent {
    /// A matching message is sent, whether or not it arrives.
    Sent(Pattern),
    /// A matching message is handed to its recipient.
    Delivered(Pattern),
    /// A node writes a matching line to stderr.
    Log(LogPattern),
    /// A simulated program reaches a crash point of this kind, such as a write to its disk. If the
    /// crash point is a disk call, the phase says whether to fire before or after the call.
    Disk(CrashPoint, CallPhase),
}

impl TriggerEvent {
    /// Returns the pattern of a message event.
    #[must_use]
    pub fn pattern(&self) -> Option<&Pattern> {
        match self {
            TriggerEvent::Sent(pattern) | TriggerEvent::Delivered(pattern) => Some(pattern),
            TriggerEvent::Log(_) | TriggerEvent::Disk(..) => None,
        }
    }
}

/// Formats the event, such as `sent { type = "add_ok" }` or `log /became leader/`.
impl fmt::Display for TriggerEvent {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            TriggerEvent::Sent(pattern) => write!(f, "sent {pattern}"),
            TriggerEvent::Delivered(pattern) => write!(f, "delivered {pattern}"),
            TriggerEvent::Log(pattern) => write!(f, "log /{}/", pattern.as_str()),
            TriggerEvent::Disk(point, CallPhase::Started) => write!(f, "disk {point}"),
            TriggerEvent::Disk(point, CallPhase::Completed) => write!(f, "completed disk {point}"),
        }
    }
}
