//! Remembers the configurations from which the depth-first search has failed, so that it does not
//! explore them again.
//!
//! A failure may depend on how many indeterminate calls have been used up. That condition is its
//! *shortage*.

use rustc_hash::FxHashMap;

use super::moves::Configuration;
use super::pools::{LOOKUP, Pools, Shortage};
use crate::linearizable::register::Value;
use crate::linearizable::slots::Slots;

/// The approximate maximum size in bytes. A full memo is cleared.
const MEMORY: usize = 128 << 20;

/// The event, the value, and the writes and cas that must still take effect. A failure is applied
/// only to configurations with the same key.
type Key<const W: usize> = (usize, Value, Slots<W>);

struct Failure<const W: usize> {
    required: Slots<W>,
    usable: Slots<W>,
    shortage: Shortage,
}

impl<const W: usize> Failure<W> {
    /// Returns `true` if this failure implies that `configuration` fails too: it has at least the
    /// same required calls, and no additional usable or indeterminate calls that could help.
    fn recurs(&self, configuration: &Configuration<W>, pools: &Pools, steps: &mut u64) -> bool {
        *steps += 1 + W as u64 / 8;
        if !self.required.is_subset(&configuration.required)
            || !configuration.usable.is_subset(&self.usable)
        {
            return false;
        }

        for usage in &self.shortage {
            *steps += 1;
            if pools.all[usage.pool].used < usage.count {
                return false;
            }
        }
        true
    }
}

#[derive(Default)]
pub(super) struct Memo<const W: usize> {
    failures: FxHashMap<Key<W>, Vec<Failure<W>>>,
    /// The heap memory of the failures, in bytes.
    size: usize,
}

impl<const W: usize> Memo<W> {
    /// Records that `configuration` fails under the condition `shortage`.
    pub(super) fn insert(
        &mut self,
        configuration: &Configuration<W>,
        shortage: &Shortage,
        steps: &mut u64,
    ) {
        if self.size > MEMORY {
            self.failures.clear();
            self.size = 0;
        }

        *steps += 2 * LOOKUP;
        // Count four entries, which is the capacity with which a vector starts.
        self.size += 4 * size_of::<Failure<W>>() + size_of_val(&shortage[..]);
        self.failures
            .entry(key(configuration))
            .or_default()
            .push(Failure {
                required: configuration.required,
                usable: configuration.usable,
                shortage: shortage.clone(),
            });
    }

    /// Returns the shortage of the latest failure that implies that `configuration` fails.
    pub(super) fn find(
        &self,
        configuration: &Configuration<W>,
        pools: &Pools,
        steps: &mut u64,
    ) -> Option<Shortage> {
        let failures = self.failures.get(&key(configuration))?;
        let failure = failures
            .iter()
            .rfind(|failure| failure.recurs(configuration, pools, steps))?;
        Some(failure.shortage.clone())
    }
}

fn key<const W: usize>(configuration: &Configuration<W>) -> Key<W> {
    let outstanding = configuration.required.intersection(&configuration.usable);
    (configuration.event, configuration.value, outstanding)
}
