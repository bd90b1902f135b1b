//! The hot rumors that a node is still spreading, each with its own counter.

use rand::RngExt as _;
use swelkie_protocol::Rng;

use super::config::Config;
use crate::strategy::Rumor;

/// A node's hot rumors, in ascending order.
#[derive(Debug, Default)]
pub(crate) struct HotList(Vec<HotRumor>);

#[derive(Debug)]
struct HotRumor {
    rumor: Rumor,
    /// The cycle in which the node learned the rumor. Spreading starts in the next cycle.
    learned_in: u64,
    /// The number of consecutive cycles with only unnecessary contacts (if blind, any contacts).
    count: u32,
    /// The contacts of the current cycle.
    contacts: Contacts,
}

#[derive(Debug, Default)]
struct Contacts {
    called: bool,
    answered: bool,
    needed: bool,
    unnecessary: bool,
}

/// Feedback on one contact: the peer either needed the rumor or already knew it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ContactOutcome {
    Needed,
    Unnecessary,
}

impl HotList {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Makes `rumor` hot. `learned_in` is the current cycle.
    pub(super) fn add(&mut self, rumor: Rumor, learned_in: u64) {
        if let Err(index) = self.position(rumor) {
            let hot = HotRumor {
                rumor,
                learned_in,
                count: 0,
                contacts: Contacts::default(),
            };
            self.0.insert(index, hot);
        }
    }

    /// Returns `true` if `rumor` was learned in `cycle`. Such a rumor is always still hot, because
    /// interest is lost only at the end of a cycle in which the rumor was sent.
    pub(super) fn is_new(&self, rumor: Rumor, cycle: u64) -> bool {
        self.position(rumor)
            .is_ok_and(|index| self.0[index].learned_in >= cycle)
    }

    /// Returns the rumors to push in a call: those that were hot when `cycle` started.
    pub(super) fn call(&mut self, cycle: u64) -> Vec<Rumor> {
        self.select(cycle, |hot| {
            hot.contacts.called = true;
            true
        })
    }

    /// Returns the rumors to send in reply to a pull, except those that the caller `pushed`. For
    /// the pushed rumors, the contact counts as unnecessary.
    pub(super) fn answer(&mut self, cycle: u64, pushed: &[Rumor]) -> Vec<Rumor> {
        self.select(cycle, |hot| {
            hot.contacts.answered = true;
            let caller_knows = pushed.contains(&hot.rumor);
            hot.contacts.unnecessary |= caller_knows;
            !caller_knows
        })
    }

    /// Discounts this cycle's call, because the peer rejected it.
    pub(crate) fn cancel_call(&mut self) {
        for hot in &mut self.0 {
            hot.contacts.called = false;
        }
    }

    /// Records a peer's feedback on `rumor`.
    pub(crate) fn record_feedback(&mut self, rumor: Rumor, outcome: ContactOutcome) {
        if let Ok(index) = self.position(rumor) {
            let contacts = &mut self.0[index].contacts;
            match outcome {
                ContactOutcome::Needed => contacts.needed = true,
                ContactOutcome::Unnecessary => contacts.unnecessary = true,
            }
        }
    }

    /// Ends the cycle, and removes the rumors in which the node loses interest.
    pub(crate) fn end_cycle(&mut self, config: &Config, rng: &mut Rng) {
        self.0.retain_mut(|hot| {
            let contacts = std::mem::take(&mut hot.contacts);
            let reduces_interest = if config.feedback {
                if contacts.needed {
                    hot.count = 0;
                }
                contacts.unnecessary && !contacts.needed
            } else {
                contacts.called || contacts.answered
            };
            !reduces_interest || hot.stays_hot(config, rng)
        });
    }

    fn select(&mut self, cycle: u64, mut include: impl FnMut(&mut HotRumor) -> bool) -> Vec<Rumor> {
        let mut selected = Vec::new();
        for hot in &mut self.0 {
            if hot.learned_in < cycle && include(hot) {
                selected.push(hot.rumor);
            }
        }
        selected
    }

    fn position(&self, rumor: Rumor) -> Result<usize, usize> {
        self.0.binary_search_by_key(&rumor, |hot| hot.rumor)
    }
}

impl HotRumor {
    /// Tosses the coin or advances the counter. Returns `true` if the rumor stays hot.
    fn stays_hot(&mut self, config: &Config, rng: &mut Rng) -> bool {
        if config.k == 0 {
            return true;
        }
        if config.coin {
            return rng.random_range(0..config.k) > 0;
        }
        self.count += 1;
        self.count < config.k
    }
}
