//! How a run looks: to a person in a terminal or a browser, to a CI system, to other programs.
//!
//! Everything here is made of a run's report and files, and changes no verdict. Text that a
//! node controls is escaped. How a run is made is not known here.

pub mod ci;
pub mod export;
pub mod hunt;
pub mod layout;
pub mod listing;
pub mod page;
pub mod render;
pub mod serve;
pub mod shell;
pub mod show;
pub mod summary;
pub mod warnings;

/// The style sheet of pages that list runs.
const LIST_STYLE: &str = include_str!("lists.css");
