//! Who waits for which futex, in order.
//!
//! A futex is a word of memory on which threads wait until another one wakes them: what mutexes,
//! condition variables and parked goroutines are made of.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

/// Which memory, and where: an address space's number, or a file's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum FutexKey {
    Private(u64, u64),
    Shared(u64, u64),
}

/// Wakes whoever waits with a mask that shares a bit with it.
pub(crate) const ANY: u32 = u32::MAX;

/// The queues of all futexes; `T` is a thread.
#[derive(Debug)]
pub(crate) struct Futexes<T> {
    queues: FxHashMap<FutexKey, VecDeque<(T, u32)>>,
}

impl<T: Copy + PartialEq> Futexes<T> {
    pub(crate) fn new() -> Futexes<T> {
        Futexes {
            queues: FxHashMap::default(),
        }
    }

    pub(crate) fn wait(&mut self, key: FutexKey, thread: T, mask: u32) {
        self.queues
            .entry(key)
            .or_default()
            .push_back((thread, mask));
    }

    /// Takes out those who waited longest, `count` at most.
    pub(crate) fn wake(&mut self, key: FutexKey, count: usize, mask: u32) -> Vec<T> {
        let Some(queue) = self.queues.get_mut(&key) else {
            return Vec::new();
        };
        let mut woken = Vec::new();
        queue.retain(|&(thread, wanted)| {
            let wakes = woken.len() < count && wanted & mask != 0;
            if wakes {
                woken.push(thread);
            }
            !wakes
        });
        if queue.is_empty() {
            self.queues.remove(&key);
        }
        woken
    }

    /// Lets those who waited longest wait for another futex, `count` at most. Tells how many.
    pub(crate) fn requeue(&mut self, from: FutexKey, to: FutexKey, count: usize) -> usize {
        let moved = self.wake(from, count, ANY);
        for &thread in &moved {
            self.wait(to, thread, ANY);
        }
        moved.len()
    }

    /// This thread does not wait any more.
    pub(crate) fn forget(&mut self, thread: T) {
        self.queues.retain(|_, queue| {
            queue.retain(|&(waiting, _)| waiting != thread);
            !queue.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: FutexKey = FutexKey::Private(1, 0x10);
    const B: FutexKey = FutexKey::Private(1, 0x20);

    #[test]
    fn who_waited_longest_wakes_first_and_masks_choose() {
        let mut futexes = Futexes::new();
        for (thread, mask) in [(1, 1), (2, 2), (3, ANY)] {
            futexes.wait(A, thread, mask);
        }
        assert_eq!(futexes.wake(A, 1, 2), [2]);
        assert_eq!(futexes.wake(B, 9, ANY), []);
        assert_eq!(futexes.wake(A, 9, ANY), [1, 3]);
        assert!(futexes.queues.is_empty());
    }

    #[test]
    fn those_who_are_moved_wait_behind_those_who_are_there() {
        let mut futexes = Futexes::new();
        futexes.wait(B, 9, ANY);
        for thread in 1..=3 {
            futexes.wait(A, thread, ANY);
        }
        assert_eq!(futexes.requeue(A, B, 2), 2);
        futexes.forget(1);
        assert_eq!(futexes.wake(B, 9, ANY), [9, 2]);
        assert_eq!(futexes.wake(A, 9, ANY), [3]);
    }
}
