//! Labels that control how urgently and how far a broadcast value is sent.

use std::fmt;

/// How urgent a rumor is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Priority {
    /// May wait for a batch.
    Bulk,
    /// The usual.
    #[default]
    Normal,
    /// At once, whatever it costs.
    Urgent,
}

/// How far a rumor may travel in a hierarchy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Sensitivity {
    /// Only the team it was born in.
    Team,
    /// The teams under the same next leader.
    Department,
    /// The unit of this level: 1 is the team, 2 the department, 3 what is above it, …
    Level(u8),
    /// Everyone.
    #[default]
    Everyone,
}

impl Priority {
    /// The word for it.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Priority::Bulk => "bulk",
            Priority::Normal => "normal",
            Priority::Urgent => "urgent",
        }
    }

    /// The one of this word.
    #[must_use]
    pub fn parse(word: &str) -> Option<Priority> {
        let all = [Priority::Bulk, Priority::Normal, Priority::Urgent];
        all.into_iter().find(|priority| priority.word() == word)
    }
}

impl Sensitivity {
    /// The level of the unit that may know: 1 is the team; the highest there is for
    /// everyone.
    #[must_use]
    pub fn level(self) -> u8 {
        match self {
            Sensitivity::Team => 1,
            Sensitivity::Department => 2,
            Sensitivity::Level(level) => level,
            Sensitivity::Everyone => u8::MAX,
        }
    }

    /// The one of this word: `team`, `department`, `everyone` or the number of a level
    /// from 1.
    #[must_use]
    pub fn parse(word: &str) -> Option<Sensitivity> {
        Some(match word {
            "team" => Sensitivity::Team,
            "department" => Sensitivity::Department,
            "everyone" => Sensitivity::Everyone,
            number => Sensitivity::Level(number.parse().ok().filter(|&level| level > 0)?),
        })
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
