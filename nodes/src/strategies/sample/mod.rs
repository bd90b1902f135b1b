//! Gossip by random sampling of peers, rumors or links.
//!
//! - [`fanout`]: samples peers for each rumor, by a fixed fanout or a probability.
//! - [`rounds`]: samples peers once per round, and sends them all or some of the new rumors.
//! - [`gossip`]: samples rumors, by forwarding each one with a probability.
//! - [`views`]: samples a neighborhood in advance, and floods over it.

pub mod fanout;
pub mod gossip;
pub mod rounds;
pub mod views;

pub use fanout::Sample;
pub use gossip::Gossip;
pub use rounds::SampleRounds;
pub use views::RandomViews;
