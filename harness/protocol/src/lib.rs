//! The vocabulary that every Swelkie crate shares: messages, node ids, time, seeds and units.
//!
//! This crate does no IO and depends on no other Swelkie crate.
//!
//! ```
//! use swelkie_protocol::Body;
//!
//! let body = Body::encode(&serde_json::json!({"type": "echo", "msg_id": 1}));
//! assert_eq!(body.header().unwrap().kind, "echo");
//! ```

#![forbid(unsafe_code)]

mod compact;
mod corruption;
mod crash_point;
pub mod diagnostic;
mod disk_call;
mod disk_error;
pub mod envelope;
pub mod hierarchy;
pub mod json;
mod labels;
mod message;
mod power;
mod rng;
pub mod socket;
pub mod text;
mod time;
pub mod units;

pub use corruption::{
    Corruption, Damage, DamageMode, FileChange, FileGlob, Intact, Suitability, Synced,
};
pub use crash_point::{CallPhase, CrashPoint};
pub use disk_call::DiskCall;
pub use disk_error::{DiskError, FailedCall, FallibleCall};
pub use labels::{Priority, Sensitivity};
pub use message::{Body, ErrorCode, Header, Message, NodeId, Peer};
pub use power::Unsynced;
pub use rng::{Rng, Seed};
pub use time::Time;
