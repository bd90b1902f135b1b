//! Gossip by random sampling of peers, rumors or links.
//!
//! - [`fanout`]: samples peers for each rumor, by a fixed fanout, a share or a probability.
//! - [`rounds`]: samples peers once per round, and sends them all or some of the new rumors.
//! - [`gossip`]: samples rumors, by forwarding each one with a probability.
//! - [`views`]: samples a neighborhood in advance, and floods over it.

pub(crate) mod fanout;
pub(crate) mod gossip;
pub(crate) mod rounds;
pub(crate) mod views;

pub(crate) use fanout::Sample;
pub(crate) use gossip::Gossip;
pub(crate) use rounds::SampleRounds;
pub(crate) use views::RandomViews;
