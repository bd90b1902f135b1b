//! Decides whether each fault has fired, and explains why it has not.
//!
//! A fault has *fired* if at least one of its starts found a node or a link, and also a message if
//! it selects messages. The starts of all its [repeats](swelkie_faults::Schedule::repeats) count.

use swelkie_faults::FaultKind;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;

use super::{FaultNote, Nemesis};

/// A fault that never fired, although it is not optional.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfiredFault {
    /// The fault's name in the schedule.
    pub name: String,
    /// The condition that was never met, such as `no message matched { type = "ack" }`.
    pub reason: String,
}

impl Nemesis {
    /// Marks the records of the repeats that never fired, and returns the required faults of which
    /// no repeat fired. Call this after the final heal.
    pub(super) fn note_unfired(&mut self) -> Vec<UnfiredFault> {
        let reasons: Vec<Option<String>> = (0..self.states.len())
            .map(|index| self.explain_unfired(index))
            .collect();

        for (index, reason) in reasons.iter().enumerate().take(self.planned_fault_count) {
            // If the fault was skipped, or found no targets or no files, that is already noted.
            if let Some(reason) = reason.clone()
                && self.states[index].binding_error.is_none()
                && self.explain_harmless(index).is_none()
            {
                // A planned fault's index is also that of its first activation.
                let notes = &mut self.activations[index].record.notes;
                notes.push(FaultNote::Unfired { reason });
            }
        }
        for activation in &mut self.activations {
            activation.record.is_unfired |= reasons[activation.record.index].is_some();
        }

        let mut unfired = std::mem::take(&mut self.unfired_conditions);
        for repeats in self.schedule.repeats() {
            // The repeat that got furthest decides, and has the most useful reason.
            let furthest = repeats.iter().copied().max_by_key(|&index| {
                let state = &self.states[index];
                let progress = (state.filter_fired, state.hits, state.activations);
                (state.is_armed, reasons[index].is_none(), progress)
            });
            let index = furthest.expect("a group has a fault");

            let fault = &self.schedule.faults[index];
            if let Some(reason) = reasons[index].clone()
                && !fault.reactive.optional
            {
                let name = match repeats.len() {
                    1 => fault.name.clone(),
                    _ => fault.base_name().to_owned(),
                };
                unfired.push(UnfiredFault { name, reason });
            }
        }
        unfired
    }

    /// If the fault with this `index` is a corruption that damaged nothing in any of its
    /// activations, returns the note that says why.
    fn explain_harmless(&self, index: usize) -> Option<&FaultNote> {
        if self.schedule.faults[index].scope.action != FaultKind::Corrupt {
            return None;
        }
        let records = self.activations.iter().map(|each| &each.record);
        let own = records.filter(|record| record.index == index);
        if own.clone().any(|record| record.affected > 0) {
            return None;
        }
        let mut notes = own.flat_map(|record| &record.notes);
        notes.find(|note| matches!(note, FaultNote::Undamaged { .. }))
    }

    fn has_started(&self, name: &str) -> bool {
        let mut faults = self.schedule.faults.iter().zip(&self.states);
        faults.any(|(fault, state)| fault.name == name && state.hits > 0)
    }

    /// Returns the first condition that one repeat of a fault never met, if there is one. A fault
    /// that depends only on the clock is excused if the run ended before its time limit.
    fn explain_unfired(&self, index: usize) -> Option<String> {
        let fault = &self.schedule.faults[index];
        let reactive = &fault.reactive;
        let state = &self.states[index];

        if let Some(note) = self.explain_harmless(index) {
            return Some(note.to_string());
        }
        if state.hits == 0 && state.binding_error.is_some() {
            return state.binding_error.clone();
        }
        if !state.is_armed {
            return match &reactive.after {
                Some(after) if self.has_started(after) => {
                    Some(format!("`{after}` did not end in time for it to start"))
                }
                Some(after) => Some(format!("it comes after `{after}`, which never started")),
                None if fault.at >= self.cluster.time_limit => Some(format!(
                    "it would start at {}, but the time limit is {}",
                    exact_duration(fault.at),
                    exact_duration(self.cluster.time_limit)
                )),
                None if reactive.is_static() => None,
                None => Some("the time limit came first".to_owned()),
            };
        }

        if let Some(on) = &reactive.on
            && state.activations == 0
        {
            let subject = format!("on {}", on.describe(&self.cluster));
            return Some(explain_no_match(&subject, "event", on.skip));
        }
        if let Some(filter) = &reactive.filter
            && !state.filter_fired
        {
            let subject = format!("match {}", filter.pattern);
            let reason = explain_no_match(&subject, "message", filter.skip);
            return Some(format!("{reason} on its links"));
        }

        // Require the event of `until` only if nothing else can end the fault.
        if let Some(until) = &reactive.until
            && !state.until_fired
            && fault.duration.is_none()
            && !fault.ends_at_count()
        {
            let subject = format!("until {}", until.describe(&self.cluster));
            return Some(explain_no_match(&subject, "event", until.skip));
        }
        None
    }
}

fn explain_no_match(subject: &str, noun: &str, skip: u64) -> String {
    if skip == 0 {
        return format!("`{subject}` saw no such {noun}");
    }
    let skipped = counted(skip, noun, &format!("{noun}s"));
    format!("`{subject}` skips {skipped} and saw no more than that")
}
