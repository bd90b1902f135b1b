//! Reads and checks histories recorded by Swelkie or by other tools.
//!
//! ```text
//!   {"process":0,"type":"invoke","f":"write","value":[7,1]}
//!   {"process":0,"type":"ok","f":"write","value":[7,1]}          {:process 0, :type :ok, …}
//! ```
//!
//! Events are in real-time order, unless their times say otherwise. A completion belongs to the
//! last invocation of its process.
//! A history of transactions may have no invocations at all, unless its model depends on real time.
//! Every value is canonicalized and validated here, so input that is not understood is an
//! [`Error`] and never reaches a checker. The guide's `external-histories.md` describes the
//! format.

mod citations;
mod clock;
mod edn;
mod error;
mod event;
mod independent;
mod initial;
mod lags;
mod model;
mod order;
mod reader;
mod sequence;
mod source;
mod ties;
mod unlisted;
mod verdict;

pub use error::Error;
pub use initial::{InitialValue, ParseInitialValueError};
pub use lags::lags;
pub use model::{check_with_model, read_for_model};
pub use reader::read;
pub use unlisted::list_all_anomalies;
pub use verdict::{check, check_from};
