//! What a run leaves behind.
//!
//! [`store`] writes a run's files while it goes, [`archive`] reads them back, its messages
//! through [`journal`]; nobody else knows their formats. [`report`] is what `results.json` says,
//! [`judge`] makes it of what the engine was left with, [`propagation`] says which paths elements
//! took, [`causes`] what is behind the anomalies. [`histories`] are those that anything wrote.
//!
//! Nothing here knows who runs, or how anything looks. Only `store` and `archive` touch
//! the disk.

pub mod archive;
mod catalogue;
pub mod causes;
pub mod histories;
pub mod journal;
pub mod judge;
pub mod propagation;
pub mod report;
pub mod store;

pub use catalogue::catalogue;
