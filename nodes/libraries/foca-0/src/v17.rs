//! The parts that are specific to foca 0.17, with which the node also sends custom broadcasts.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::SocketAddr;

use foca::{BroadcastHandler, Config, Identity, Invalidates, PostcardCodec};
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use crate::Member;

type Foca = foca::Foca<Member, PostcardCodec, StdRng, SeenRumors>;

impl Identity for Member {
    type Addr = SocketAddr;

    fn addr(&self) -> SocketAddr {
        self.address
    }

    fn renew(&self) -> Option<Member> {
        Some(self.renewed())
    }

    fn win_addr_conflict(&self, adversary: &Member) -> bool {
        self > adversary
    }
}

/// The key of a broadcast. No rumor replaces another.
pub struct Rumor;

impl Invalidates for Rumor {
    fn invalidates(&self, _other: &Rumor) -> bool {
        false
    }
}

#[derive(Default)]
pub struct SeenRumors(BTreeSet<Vec<u8>>);

impl BroadcastHandler<Member> for SeenRumors {
    type Key = Rumor;
    type Error = Infallible;

    fn receive_item(
        &mut self,
        data: &[u8],
        _sender: Option<&Member>,
    ) -> Result<Option<Rumor>, Infallible> {
        Ok(self.0.insert(data.to_vec()).then_some(Rumor))
    }
}

pub fn start(me: Member, mut config: Config) -> Foca {
    // The node makes these announcements itself, as it must for earlier versions.
    config.periodic_announce_to_down_members = None;

    let rng = StdRng::from_entropy();
    Foca::with_custom_broadcast(me, config, rng, PostcardCodec, SeenRumors::default())
}

pub fn spread_rumor(foca: &mut Foca) {
    let rumor: [u8; 8] = rand::random();
    foca.add_broadcast(&rumor).expect("a rumor fits a packet");
}
