//! What some objects do.

use std::collections::VecDeque;

use super::Model;

/// A value of a register, numbered by whoever asks.
pub type Value = u32;

/// What a register was asked and what it said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Access {
    /// It had this value.
    Read(Value),
    /// It has this value now.
    Write(Value),
    /// It had the first value and has the second now.
    Cas(Value, Value),
    /// It had another value: what a refused cas says.
    Not(Value),
}

impl Access {
    /// Returns the value that the register must have held before the operation.
    pub(super) fn expected(self) -> Option<Value> {
        match self {
            Access::Read(value) | Access::Cas(value, _) => Some(value),
            Access::Write(_) | Access::Not(_) => None,
        }
    }

    /// Returns the value that the operation stores.
    pub(super) fn written(self) -> Option<Value> {
        match self {
            Access::Write(value) | Access::Cas(_, value) => Some(value),
            Access::Read(_) | Access::Not(_) => None,
        }
    }

    /// Returns the value that the register must have held after the operation.
    pub(super) fn result(self) -> Option<Value> {
        self.written().or(self.expected())
    }

    /// Returns the value that a failed cas rules out.
    pub(super) fn excluded(self) -> Option<Value> {
        match self {
            Access::Not(value) => Some(value),
            _ => None,
        }
    }
}

/// A register: read, write, compare and set.
#[derive(Clone, Copy, Debug)]
pub struct Register {
    /// Its value at first.
    pub initial: Value,
}

impl Model for Register {
    type Operation = Access;
    type State = Value;

    fn init(&self) -> Value {
        self.initial
    }

    fn step(&self, &now: &Value, operation: &Access) -> Option<Value> {
        match *operation {
            Access::Read(value) => (value == now).then_some(now),
            Access::Write(value) => Some(value),
            Access::Cas(from, to) => (from == now).then_some(to),
            Access::Not(value) => (value != now).then_some(now),
        }
    }

    fn only_looks(&self, operation: &Access) -> bool {
        matches!(operation, Access::Read(_) | Access::Not(_))
    }
}

/// What a set was asked about one element, and what it said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Membership {
    /// The element is in it now.
    Add(u64),
    /// The element is not in it now.
    Remove(u64),
    /// Whether the element was in it.
    Contains(u64, bool),
}

/// A set, each of whose elements is an object of its own.
#[derive(Clone, Copy, Debug)]
pub struct Set;

impl Model for Set {
    type Operation = Membership;
    /// Whether the element is there.
    type State = bool;

    fn init(&self) -> bool {
        false
    }

    fn step(&self, &there: &bool, operation: &Membership) -> Option<bool> {
        match *operation {
            Membership::Add(_) => Some(true),
            Membership::Remove(_) => Some(false),
            Membership::Contains(_, said) => (said == there).then_some(there),
        }
    }

    fn only_looks(&self, operation: &Membership) -> bool {
        matches!(operation, Membership::Contains(..))
    }

    fn partition(&self, operation: &Membership) -> u64 {
        let (Membership::Add(element)
        | Membership::Remove(element)
        | Membership::Contains(element, _)) = *operation;
        element
    }
}

/// What a queue was asked and what it said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queueing {
    /// This is the last one now.
    Enqueue(u64),
    /// This was the first one and is gone; none if it was empty.
    Dequeue(Option<u64>),
    /// The first one, if any, is gone: a dequeue that nobody saw the answer of.
    Lose,
}

/// A queue: first in, first out.
#[derive(Clone, Copy, Debug)]
pub struct Queue;

impl Model for Queue {
    type Operation = Queueing;
    type State = VecDeque<u64>;

    fn init(&self) -> VecDeque<u64> {
        VecDeque::new()
    }

    fn step(&self, state: &VecDeque<u64>, operation: &Queueing) -> Option<VecDeque<u64>> {
        let mut state = state.clone();
        match *operation {
            Queueing::Enqueue(element) => state.push_back(element),
            Queueing::Dequeue(element) if state.pop_front() == element => {}
            Queueing::Dequeue(_) => return None,
            Queueing::Lose => drop(state.pop_front()),
        }
        Some(state)
    }
}

/// What a counter was asked and what it said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counting {
    /// This was added.
    Add(i64),
    /// This was the sum.
    Read(i64),
}

/// A counter, at first 0.
#[derive(Clone, Copy, Debug)]
pub struct Counter;

impl Model for Counter {
    type Operation = Counting;
    type State = i64;

    fn init(&self) -> i64 {
        0
    }

    fn step(&self, &sum: &i64, operation: &Counting) -> Option<i64> {
        match *operation {
            Counting::Add(delta) => Some(sum.wrapping_add(delta)),
            Counting::Read(value) => (value == sum).then_some(sum),
        }
    }

    fn only_looks(&self, operation: &Counting) -> bool {
        matches!(operation, Counting::Read(_))
    }
}

/// What a mutex was asked and granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Locking {
    /// This client has it now.
    Acquire(u64),
    /// This client had it and has given it back.
    Release(u64),
}

/// A mutex: one client at a time.
#[derive(Clone, Copy, Debug)]
pub struct Mutex;

impl Model for Mutex {
    type Operation = Locking;
    type State = Option<u64>;

    fn init(&self) -> Option<u64> {
        None
    }

    fn step(&self, &owner: &Option<u64>, operation: &Locking) -> Option<Option<u64>> {
        match *operation {
            Locking::Acquire(client) => owner.is_none().then_some(Some(client)),
            Locking::Release(client) => (owner == Some(client)).then_some(None),
        }
    }
}
