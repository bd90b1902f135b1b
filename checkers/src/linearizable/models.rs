//! Sequential specifications of common objects.

use std::collections::VecDeque;

use super::Model;

/// The value of a register, as an id that the caller assigns.
pub type Value = u32;

/// An operation on a register, including its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Access {
    /// A read that returned this value.
    Read(Value),
    /// A write of this value.
    Write(Value),
    /// A successful compare-and-set from the first value to the second.
    Cas(Value, Value),
    /// A compare-and-set that was rejected because the register did not hold this value.
    FailedCas(Value),
}

impl Access {
    /// Returns the value that the register must have held before the operation.
    pub(super) fn expected(self) -> Option<Value> {
        match self {
            Access::Read(value) | Access::Cas(value, _) => Some(value),
            Access::Write(_) | Access::FailedCas(_) => None,
        }
    }

    /// Returns the value that the operation stores.
    pub(super) fn written(self) -> Option<Value> {
        match self {
            Access::Write(value) | Access::Cas(_, value) => Some(value),
            Access::Read(_) | Access::FailedCas(_) => None,
        }
    }

    /// Returns the value that the register must have held after the operation.
    pub(super) fn result(self) -> Option<Value> {
        self.written().or(self.expected())
    }

    /// Returns the value that a failed cas rules out.
    pub(super) fn excluded(self) -> Option<Value> {
        match self {
            Access::FailedCas(value) => Some(value),
            _ => None,
        }
    }
}

/// A register that supports read, write and compare-and-set.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Register {
    /// The initial value.
    pub initial: Value,
}

impl Model for Register {
    type Operation = Access;
    type State = Value;

    fn init(&self) -> Value {
        self.initial
    }

    fn step(&self, &current: &Value, operation: &Access) -> Option<Value> {
        match *operation {
            Access::Read(value) => (value == current).then_some(current),
            Access::Write(value) => Some(value),
            Access::Cas(from, to) => (from == current).then_some(to),
            Access::FailedCas(value) => (value != current).then_some(current),
        }
    }

    fn is_read_only(&self, operation: &Access) -> bool {
        matches!(operation, Access::Read(_) | Access::FailedCas(_))
    }
}

/// An operation on one element of a [`Set`], including its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SetOp {
    /// Adds the element.
    Add(u64),
    /// Removes the element.
    Remove(u64),
    /// A membership test for the element, and its result.
    Contains(u64, bool),
}

/// A set. Each element is a separate partition.
#[derive(Clone, Copy, Debug)]
pub struct Set;

impl Model for Set {
    type Operation = SetOp;
    /// `true` if the partition's element is present.
    type State = bool;

    fn init(&self) -> bool {
        false
    }

    fn step(&self, &present: &bool, operation: &SetOp) -> Option<bool> {
        match *operation {
            SetOp::Add(_) => Some(true),
            SetOp::Remove(_) => Some(false),
            SetOp::Contains(_, result) => (result == present).then_some(present),
        }
    }

    fn is_read_only(&self, operation: &SetOp) -> bool {
        matches!(operation, SetOp::Contains(..))
    }

    fn partition(&self, operation: &SetOp) -> u64 {
        let (SetOp::Add(element) | SetOp::Remove(element) | SetOp::Contains(element, _)) =
            *operation;
        element
    }
}

/// An operation on a [`Queue`], including its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueOp {
    /// Appends the element.
    Enqueue(u64),
    /// A dequeue that returned this element, or `None` if the queue was empty.
    Dequeue(Option<u64>),
    /// A dequeue with an unknown result. Removes the first element, if any.
    DequeueUnknown,
}

/// A FIFO queue.
#[derive(Clone, Copy, Debug)]
pub struct Queue;

impl Model for Queue {
    type Operation = QueueOp;
    type State = VecDeque<u64>;

    fn init(&self) -> VecDeque<u64> {
        VecDeque::new()
    }

    fn step(&self, state: &VecDeque<u64>, operation: &QueueOp) -> Option<VecDeque<u64>> {
        let mut state = state.clone();
        match *operation {
            QueueOp::Enqueue(element) => state.push_back(element),
            QueueOp::Dequeue(element) if state.pop_front() == element => {}
            QueueOp::Dequeue(_) => return None,
            QueueOp::DequeueUnknown => drop(state.pop_front()),
        }
        Some(state)
    }
}

/// An operation on a [`Counter`], including its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CounterOp {
    /// Adds this delta.
    Add(i64),
    /// A read that returned this sum.
    Read(i64),
}

/// A counter that starts at 0.
#[derive(Clone, Copy, Debug)]
pub struct Counter;

impl Model for Counter {
    type Operation = CounterOp;
    type State = i64;

    fn init(&self) -> i64 {
        0
    }

    fn step(&self, &sum: &i64, operation: &CounterOp) -> Option<i64> {
        match *operation {
            CounterOp::Add(delta) => Some(sum.wrapping_add(delta)),
            CounterOp::Read(value) => (value == sum).then_some(sum),
        }
    }

    fn is_read_only(&self, operation: &CounterOp) -> bool {
        matches!(operation, CounterOp::Read(_))
    }
}

/// A successful operation on a [`Mutex`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MutexOp {
    /// This client acquires the lock.
    Acquire(u64),
    /// This client releases the lock, which it must hold.
    Release(u64),
}

/// A mutex that at most one client holds at a time.
#[derive(Clone, Copy, Debug)]
pub struct Mutex;

impl Model for Mutex {
    type Operation = MutexOp;
    type State = Option<u64>;

    fn init(&self) -> Option<u64> {
        None
    }

    fn step(&self, &owner: &Option<u64>, operation: &MutexOp) -> Option<Option<u64>> {
        match *operation {
            MutexOp::Acquire(client) => owner.is_none().then_some(Some(client)),
            MutexOp::Release(client) => (owner == Some(client)).then_some(None),
        }
    }
}
