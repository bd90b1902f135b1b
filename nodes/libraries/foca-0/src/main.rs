//! A node for the `none` workload on early versions of foca, whose API differs from that of 2.0.
//!
//! The node asserts that foca accepts the packets of its peers and, when the run ends, that all
//! other nodes are up.

mod runtime;
#[cfg_attr(feature = "v17", path = "v17.rs")]
#[cfg_attr(not(feature = "v17"), path = "v11.rs")]
mod version;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::num::NonZeroU32;
use std::sync::Mutex;
use std::time::Duration;

use foca::{Config, Error, Notification, Timer};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

use crate::runtime::{Message, always};

const PORT: u16 = 7946;
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(2);

/// The peers that foca does not consider to be up.
static MISSING: Mutex<BTreeSet<SocketAddr>> = Mutex::new(BTreeSet::new());

/// The identity of a member. Of two with the same address, the later one is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Member {
    address: SocketAddr,
    starts: u64,
    renewals: u64,
}

impl Member {
    fn new(address: SocketAddr, starts: u64) -> Member {
        Member {
            address,
            starts,
            renewals: 0,
        }
    }

    fn renewed(self) -> Member {
        Member {
            renewals: self.renewals + 1,
            ..self
        }
    }
}

#[derive(Default)]
struct Effects {
    datagrams: Vec<(SocketAddr, Vec<u8>)>,
    timers: JoinSet<Timer<Member>>,
}

impl foca::Runtime<Member> for Effects {
    fn notify(&mut self, notification: Notification<Member>) {
        // Stderr is unbuffered, so format the line first.
        let line = format!("{notification:?}\n");
        eprint!("{line}");
    }

    fn send_to(&mut self, to: Member, data: &[u8]) {
        self.datagrams.push((to.address, data.to_vec()));
    }

    fn submit_after(&mut self, timer: Timer<Member>, delay: Duration) {
        self.timers.spawn(async move {
            tokio::time::sleep(delay).await;
            timer
        });
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<()> {
    runtime::run((), handle).await?;

    let missing = MISSING.lock().unwrap();
    always(
        "membership converged",
        missing.is_empty(),
        json!({"missing": *missing}),
    );
    Ok(())
}

async fn handle(node: &'static runtime::Node<()>, request: Message) -> runtime::Result<Value> {
    if request.kind() != "init" {
        return Err(runtime::Error::not_supported(request.kind()));
    }

    let starts = count_start().expect("cannot store the number of starts");
    let me = Member::new(resolve(&node.id), starts);
    let peers = node.peers.iter().map(|name| resolve(name)).collect();
    tokio::spawn(async move { serve(me, peers).await.expect("the socket failed") });
    Ok(json!({}))
}

async fn serve(me: Member, peers: BTreeSet<SocketAddr>) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address).await?;
    let cluster_size = NonZeroU32::MIN.saturating_add(peers.len() as u32);
    let mut foca = version::start(me, Config::new_lan(cluster_size));

    let mut effects = Effects::default();
    let mut announcements = tokio::time::interval(ANNOUNCE_INTERVAL);
    let mut datagram = [0; 1500];
    loop {
        let up = foca
            .iter_members()
            .map(|member| member.id().address)
            .collect();
        let missing = &peers - &up;
        MISSING.lock().unwrap().clone_from(&missing);

        let result = tokio::select! {
            length = socket.recv(&mut datagram) => {
                foca.handle_data(&datagram[..length?], &mut effects)
            }
            Some(timer) = effects.timers.join_next() => foca.handle_timer(timer?, &mut effects),
            // The library leaves it to the application to join, and to rejoin after a partition.
            _ = announcements.tick() => {
                #[cfg(feature = "v17")]
                version::spread_rumor(&mut foca);

                let mut absent = missing.into_iter().map(|address| Member::new(address, 0));
                absent.try_for_each(|member| foca.announce(member, &mut effects))
            }
        };
        if let Err(error) = result {
            report(&error);
        }

        for (address, bytes) in effects.datagrams.drain(..) {
            socket.send_to(&bytes, address).await?;
        }
    }
}

/// Fails an assertion for the errors that foca's documentation attributes to junk or to crafted
/// packets. Here, every packet comes from foca itself.
fn report(error: &Error) {
    let text = error.to_string();
    match error {
        Error::DataFromOurselves => always("no packet from ourselves", false, text),
        Error::Decode(_) | Error::MalformedPacket => always("every packet decodes", false, text),
        _ => eprintln!("{text}"),
    }
}

/// Returns how often the node has started. Unlike the wall clock, this number never goes back.
fn count_start() -> io::Result<u64> {
    let mut file = File::options().append(true).create(true).open("starts")?;
    file.write_all(b".")?;
    file.sync_all()?;
    File::open(".")?.sync_all()?;
    Ok(file.metadata()?.len())
}

fn resolve(name: &str) -> SocketAddr {
    let mut addresses = (name, PORT).to_socket_addrs().expect("unknown host");
    addresses.next().expect("the host has no address")
}
