//! Exports of a run in the formats of other tools.

pub mod maelstrom;
