//! What plays a run: an [`Engine`](swelkie_engine::Engine) and the nodes it speaks to.
//!
//! [`live`] starts them as child processes, kept by a [`supervisor`] that outlives nobody,
//! by the wall clock; [`traced`] in virtual time; [`sim`] has built-in nodes in this process, in
//! virtual time. Here the clock is read and signals are caught, and nowhere below.
//!
//! Drivers know nothing of how a run is judged or looks.

pub mod builtin;
pub mod live;
pub mod platform;
pub mod programs;
pub mod sim;
pub mod supervisor;
pub mod trace;
pub mod traced;
