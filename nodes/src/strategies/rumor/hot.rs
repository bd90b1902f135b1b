//! The *hot* rumors of a node, which are those that it is still spreading. Time is divided into
//! *cycles*, and a *contact* is an exchange with one peer. At the end of each cycle, a rumor's
//! contacts decide whether the node loses interest in it.

use rand::RngExt as _;
use swelkie_protocol::Rng;

use super::config::{Config, Interest, Loss};
use crate::strategy::Rumor;

/// A node's hot rumors, in ascending order.
#[derive(Debug, Default)]
pub(crate) struct HotList(Vec<HotRumor>);

#[derive(Debug)]
struct HotRumor {
    rumor: Rumor,
    /// The cycle in which the node learned the rumor. Spreading starts in the next cycle.
    learned_in: u64,
    /// The number of consecutive cycles in which all contacts were unnecessary. With
    /// `interest=blind`, it counts all cycles with a contact.
    count: u32,
    /// The contacts of the current cycle.
    contacts: Contacts,
}

/// The contacts of one cycle that concerned a hot rumor.
#[derive(Debug, Default)]
struct Contacts {
    /// `true` if this node pushed the rumor in a call.
    called: bool,
    /// `true` if this node answered a pull.
    answered: bool,
    /// `true` if some peer needed the rumor.
    needed: bool,
    /// `true` if some peer already knew the rumor.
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
        let mut pushed = Vec::new();
        for hot in self.learned_before(cycle) {
            hot.contacts.called = true;
            pushed.push(hot.rumor);
        }
        pushed
    }

    /// Returns the rumors to send in reply to a pull, except those that the caller `pushed`. For
    /// the pushed rumors, the contact counts as unnecessary.
    pub(super) fn answer(&mut self, cycle: u64, pushed: &[Rumor]) -> Vec<Rumor> {
        let mut pulled = Vec::new();
        for hot in self.learned_before(cycle) {
            hot.contacts.answered = true;
            if pushed.contains(&hot.rumor) {
                hot.contacts.unnecessary = true;
            } else {
                pulled.push(hot.rumor);
            }
        }
        pulled
    }

    /// Forgets this cycle's call, because the peer rejected it.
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
        self.0.retain_mut(|hot| hot.end_cycle(config, rng));
    }

    fn learned_before(&mut self, cycle: u64) -> impl Iterator<Item = &mut HotRumor> {
        self.0.iter_mut().filter(move |hot| hot.learned_in < cycle)
    }

    fn position(&self, rumor: Rumor) -> Result<usize, usize> {
        self.0.binary_search_by_key(&rumor, |hot| hot.rumor)
    }
}

impl HotRumor {
    /// Evaluates and clears the contacts of the cycle. Returns `true` if the rumor stays hot.
    fn end_cycle(&mut self, config: &Config, rng: &mut Rng) -> bool {
        let contacts = std::mem::take(&mut self.contacts);
        let reduces_interest = match config.interest {
            Interest::Feedback if contacts.needed => {
                // The counter counts only consecutive cycles.
                self.count = 0;
                false
            }
            Interest::Feedback => contacts.unnecessary,
            Interest::Blind => contacts.called || contacts.answered,
        };
        if !reduces_interest {
            return true;
        }

        match config.loss {
            Loss::Never => true,
            // Lose interest if the random number is 0, which has probability 1/k.
            Loss::Coin { k } => rng.random_range(0..k) > 0,
            Loss::Counter { k } => {
                self.count += 1;
                self.count < k
            }
        }
    }
}
