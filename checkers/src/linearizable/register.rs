//! The sequential specification of a register, and the calls of a concurrent history.

pub(super) use crate::diagram::Position;

/// The value of a register, as an id that the caller assigns.
pub(super) type Value = u32;

/// The initial value of a register.
pub(super) const INITIAL: Value = 0;

/// An operation on a register, including its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Access {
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
    /// Returns the value after the operation, or `None` if its result is impossible while the
    /// register holds `current`.
    pub(super) fn apply(self, current: Value) -> Option<Value> {
        match self {
            Access::Read(value) => (value == current).then_some(current),
            Access::Write(value) => Some(value),
            Access::Cas(from, to) => (from == current).then_some(to),
            Access::FailedCas(value) => (value != current).then_some(current),
        }
    }

    /// Returns `true` if the operation is read-only and possible while the register holds `current`.
    pub(super) fn observes(self, current: Value) -> bool {
        match self {
            Access::Read(value) => value == current,
            Access::FailedCas(value) => value != current,
            Access::Write(_) | Access::Cas(..) => false,
        }
    }

    /// Returns `true` if the operation never changes the value.
    pub(super) fn is_read_only(self) -> bool {
        matches!(self, Access::Read(_) | Access::FailedCas(_))
    }

    /// Returns `true` for a write, which unlike a cas applies to any value.
    pub(super) fn is_blind_write(self) -> bool {
        matches!(self, Access::Write(_))
    }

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

    /// Returns `true` if the operation can change the register from another value to `value`. A
    /// cas from the value to itself cannot.
    pub(super) fn provides(self, value: Value) -> bool {
        self.written() == Some(value) && self.expected() != Some(value)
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

/// An operation and the interval in which it can have taken effect.
///
/// Operations that definitely had no effect and revealed nothing are not represented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    /// The operation, including its result.
    pub operation: Access,
    /// The position of the invocation.
    pub begin: Position,
    /// The position of the completion, or `None` if the operation is indeterminate: it may take
    /// effect at any point after its invocation, or never.
    pub end: Option<Position>,
}

impl Call {
    /// Returns the position of the completion, or [`Position::MAX`] for an indeterminate call.
    pub(super) fn deadline(&self) -> Position {
        self.end.unwrap_or(Position::MAX)
    }

    /// Returns `true` if the call completed before `position`.
    pub(super) fn ends_before(&self, position: Position) -> bool {
        self.end.is_some_and(|end| end < position)
    }

    /// Returns `true` if `other` completed, and this call had been invoked by then.
    pub(super) fn begins_before_end_of(&self, other: &Call) -> bool {
        other.end.is_some_and(|end| self.begin < end)
    }

    /// Returns the call as it appears in the history up to `prefix_end`: indeterminate if it is
    /// still open there.
    pub(super) fn truncated(&self, prefix_end: Position) -> Call {
        Call {
            end: self.end.filter(|&end| end <= prefix_end),
            ..*self
        }
    }
}

/// Returns the indices of the writes that can have provided the value that `calls[reader]`
/// observed: those that write this value and began before the reader completed.
pub(super) fn sources(calls: &[Call], reader: usize) -> impl DoubleEndedIterator<Item = usize> {
    let reader = calls[reader];
    (0..calls.len()).filter(move |&index| {
        let call = &calls[index];
        reader
            .operation
            .expected()
            .is_some_and(|observed| call.operation.provides(observed))
            && call.begins_before_end_of(&reader)
    })
}
