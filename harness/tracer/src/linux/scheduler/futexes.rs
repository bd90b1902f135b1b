//! FIFO wait queues for futexes.
//!
//! Mutexes, condition variables and the parking of goroutines are all built on futex(2).

use std::collections::VecDeque;
use std::hash::Hash;

use rustc_hash::FxHashMap;

/// The identity of a futex.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum FutexKey {
    Private {
        space: u64,
        address: u64,
    },
    /// A futex in a shared mapping, which may have another address in each process.
    Shared {
        inode: u64,
        offset: u64,
    },
}

/// The bitset that matches every waiter (`FUTEX_BITSET_MATCH_ANY`).
pub(crate) const MATCH_ANY: u32 = u32::MAX;

/// The wait queues of all futexes. `T` identifies a thread.
#[derive(Debug)]
pub(crate) struct Futexes<T> {
    /// The waiters of each futex with their bitsets. No queue is empty.
    queues: FxHashMap<FutexKey, VecDeque<(T, u32)>>,
    /// The futex on which each waiter waits.
    keys: FxHashMap<T, FutexKey>,
}

impl<T: Copy + Eq + Hash> Futexes<T> {
    pub(crate) fn new() -> Futexes<T> {
        Futexes {
            queues: FxHashMap::default(),
            keys: FxHashMap::default(),
        }
    }

    pub(crate) fn wait(&mut self, key: FutexKey, thread: T, mask: u32) {
        self.keys.insert(thread, key);
        self.queues
            .entry(key)
            .or_default()
            .push_back((thread, mask));
    }

    /// Removes and returns up to `count` of the longest waiters whose bitset intersects `mask`.
    pub(crate) fn wake(&mut self, key: FutexKey, count: usize, mask: u32) -> Vec<T> {
        let Some(queue) = self.queues.get_mut(&key) else {
            return Vec::new();
        };

        let mut woken = Vec::new();
        queue.retain(|&(thread, bitset)| {
            let matches = woken.len() < count && bitset & mask != 0;
            if matches {
                self.keys.remove(&thread);
                woken.push(thread);
            }
            !matches
        });

        if queue.is_empty() {
            self.queues.remove(&key);
        }
        woken
    }

    /// Moves up to `count` of the longest waiters to another futex. Returns the number moved.
    pub(crate) fn requeue(&mut self, from: FutexKey, to: FutexKey, count: usize) -> usize {
        let moved = self.wake(from, count, MATCH_ANY);
        for &thread in &moved {
            self.wait(to, thread, MATCH_ANY);
        }
        moved.len()
    }

    /// Removes a thread from its queue, if it is waiting.
    pub(crate) fn remove(&mut self, thread: T) {
        let Some(key) = self.keys.remove(&thread) else {
            return;
        };
        let queue = self.queues.get_mut(&key).expect("the waiter is queued");
        queue.retain(|&(waiter, _)| waiter != thread);
        if queue.is_empty() {
            self.queues.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: FutexKey = FutexKey::Private {
        space: 1,
        address: 0x10,
    };
    const B: FutexKey = FutexKey::Private {
        space: 1,
        address: 0x20,
    };

    #[test]
    fn wakes_matching_waiters_in_fifo_order() {
        let mut futexes = Futexes::new();
        for (thread, mask) in [(1, 1), (2, 2), (3, MATCH_ANY)] {
            futexes.wait(A, thread, mask);
        }
        assert_eq!(futexes.wake(A, 1, 2), [2]);
        assert!(futexes.wake(B, 9, MATCH_ANY).is_empty());
        assert_eq!(futexes.wake(A, 9, MATCH_ANY), [1, 3]);
        assert!(futexes.queues.is_empty());
    }

    #[test]
    fn requeue_appends_to_target_queue() {
        let mut futexes = Futexes::new();
        futexes.wait(B, 9, MATCH_ANY);
        for thread in 1..=3 {
            futexes.wait(A, thread, MATCH_ANY);
        }
        assert_eq!(futexes.requeue(A, B, 2), 2);
        futexes.remove(1);
        assert_eq!(futexes.wake(B, 9, MATCH_ANY), [9, 2]);
        assert_eq!(futexes.wake(A, 9, MATCH_ANY), [3]);
        assert!(futexes.keys.is_empty());
    }
}
