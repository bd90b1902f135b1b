//! Labels that control how urgently and how far a broadcast value is sent.

use std::fmt;

/// The urgency of a broadcast value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Priority {
    /// A value that may be delayed to fill a batch.
    Bulk,
    /// The default priority.
    #[default]
    Normal,
    /// Sent immediately, without batching.
    Urgent,
}

/// The part of a hierarchy that may receive a broadcast value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Sensitivity {
    /// The origin's team.
    Team,
    /// The origin's department.
    Department,
    /// The origin's unit at this level: 1 is the team, 2 the department, and so on.
    Level(u8),
    /// All nodes.
    #[default]
    Everyone,
}

impl Priority {
    /// Returns the name used in messages: `bulk`, `normal` or `urgent`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Priority::Bulk => "bulk",
            Priority::Normal => "normal",
            Priority::Urgent => "urgent",
        }
    }

    /// Parses a name returned by [`Priority::as_str`].
    #[must_use]
    pub fn parse(name: &str) -> Option<Priority> {
        let all = [Priority::Bulk, Priority::Normal, Priority::Urgent];
        all.into_iter().find(|priority| priority.as_str() == name)
    }
}

impl Sensitivity {
    /// Returns the hierarchy level: 1 for a team, and `u8::MAX` for everyone.
    #[must_use]
    pub fn level(self) -> u8 {
        match self {
            Sensitivity::Team => 1,
            Sensitivity::Department => 2,
            Sensitivity::Level(level) => level,
            Sensitivity::Everyone => u8::MAX,
        }
    }

    /// Parses `team`, `department`, `everyone` or a positive level number.
    #[must_use]
    pub fn parse(name: &str) -> Option<Sensitivity> {
        match name {
            "team" => Some(Sensitivity::Team),
            "department" => Some(Sensitivity::Department),
            "everyone" => Some(Sensitivity::Everyone),
            number => match number.parse() {
                Ok(0) | Err(_) => None,
                Ok(level) => Some(Sensitivity::Level(level)),
            },
        }
    }
}

impl fmt::Display for Sensitivity {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Sensitivity::Team => f.write_str("team"),
            Sensitivity::Department => f.write_str("department"),
            Sensitivity::Level(level) => level.fmt(f),
            Sensitivity::Everyone => f.write_str("everyone"),
        }
    }
}
