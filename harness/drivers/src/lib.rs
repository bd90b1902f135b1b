//! Drivers that connect an [`Engine`](swelkie_engine::Engine) to the nodes under test.
//!
//! | driver | nodes | clock |
//! |---|---|---|
//! | [`live`] | child processes | real time |
//! | [`traced`] | child processes under `ptrace` | virtual time |
//! | [`sim`] | built-in nodes in the current process | virtual time |
//!
//! Child processes are started by a [`supervisor`], which ensures that none outlives the run. The
//! drivers read the clock and handle signals, so that the engine does not have to. They are
//! independent of how a run is checked and reported.
//!
//! A node can be killed and started again during a run. Each of its lives is called an
//! *incarnation*.
//!
//! # Examples
//!
//! Configure a cluster of three processes for [`live::run`] or [`traced::run`]:
//!
//! ```
//! use swelkie_drivers::programs::{NodeCommand, NodeSettings, ProgramSettings};
//! use swelkie_protocol::Seed;
//!
//! let command = NodeCommand {
//!     program: "/usr/local/bin/my-node".into(),
//!     ..NodeCommand::default()
//! };
//! let nodes = ["n0", "n1", "n2"].map(|name| NodeSettings {
//!     name: name.into(),
//!     command: command.clone(),
//! });
//! let settings = ProgramSettings::new(nodes.to_vec(), "store/my-run", Seed(7));
//! assert_eq!(settings.queue_limit, 1 << 30);
//! ```

pub mod builtin;
pub mod checker;
mod linux;
pub mod live;
pub(crate) mod platform;
pub mod programs;
pub mod scratch;
pub mod sim;
pub mod supervisor;
pub mod trace;
pub mod traced;
