//! The parts that are specific to foca 0.11 and 0.12.

use foca::{Config, Foca, Identity, NoCustomBroadcast, PostcardCodec};
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use crate::Member;

impl Identity for Member {
    fn renew(&self) -> Option<Member> {
        Some(self.renewed())
    }

    fn has_same_prefix(&self, other: &Member) -> bool {
        self.address == other.address
    }
}

pub fn start(me: Member, config: Config) -> Foca<Member, PostcardCodec, StdRng, NoCustomBroadcast> {
    Foca::new(me, config, StdRng::from_entropy(), PostcardCodec)
}
