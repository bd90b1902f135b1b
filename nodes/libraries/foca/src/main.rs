//! A node for the `none` workload that runs foca, an implementation of SWIM, over UDP.
//!
//! When the run ends, the node asserts that it considers all other nodes to be up.

use std::error::Error;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::num::NonZero;
use std::time::{Duration, SystemTime};

use foca::{AccumulatingRuntime, Config, Foca, OwnedNotification, PeriodicParams, PostcardCodec};
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

const PORT: u16 = 7946;

/// The identity of a member. One that was declared down rejoins with a later generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Member {
    address: SocketAddr,
    generation: u128,
}

impl Member {
    fn resolve(name: &str, generation: u128) -> Result<Member, Box<dyn Error>> {
        let address = (name, PORT).to_socket_addrs()?.next().ok_or("no address")?;
        Ok(Member {
            address,
            generation,
        })
    }
}

impl foca::Identity for Member {
    type Addr = SocketAddr;

    fn addr(&self) -> SocketAddr {
        self.address
    }

    fn renew(&self) -> Option<Member> {
        Some(Member {
            generation: self.generation + 1,
            ..*self
        })
    }

    fn win_addr_conflict(&self, adversary: &Member) -> bool {
        self.generation > adversary.generation
    }
}

#[derive(Deserialize)]
struct Init {
    msg_id: u64,
    node_id: String,
    node_ids: Vec<String>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut stdin = BufReader::new(tokio::io::stdin()).lines();
    let request: Value = serde_json::from_str(&stdin.next_line().await?.ok_or("no init")?)?;
    let init = Init::deserialize(&request["body"])?;

    // A restarted node must have a later generation than before.
    let generation = SystemTime::UNIX_EPOCH.elapsed()?.as_millis();
    let me = Member::resolve(&init.node_id, generation)?;
    let socket = UdpSocket::bind(me.address).await?;
    let config = config(init.node_ids.len())?;
    let mut foca = Foca::new(me, config, rand::make_rng::<StdRng>(), PostcardCodec);
    let body = json!({"type": "init_ok", "in_reply_to": init.msg_id});
    let reply = json!({"src": init.node_id, "dest": request["src"], "body": body});
    println!("{reply}");

    let mut effects = AccumulatingRuntime::new();
    let mut timers = JoinSet::new();
    let mut announcements = tokio::time::interval(Duration::from_secs(1));
    let mut datagram = [0; 1500];
    let mut is_active = false;
    let mut saw_failure = false;
    loop {
        let result = tokio::select! {
            _ = stdin.next_line() => break,
            length = socket.recv(&mut datagram) => {
                foca.handle_data(&datagram[..length?], &mut effects)
            }
            Some(timer) = timers.join_next() => foca.handle_timer(timer?, &mut effects),
            // The library leaves it to the application to join, and to rejoin when it is alone.
            _ = announcements.tick(), if !is_active => {
                for peer in init.node_ids.iter().filter(|name| **name != init.node_id) {
                    foca.announce(Member::resolve(peer, 0)?, &mut effects)?;
                }
                Ok(())
            }
        };
        if let Err(error) = result {
            eprintln!("{error}");
        }

        while let Some((member, bytes)) = effects.to_send() {
            socket.send_to(&bytes, member.address).await?;
        }
        while let Some((delay, timer)) = effects.to_schedule() {
            timers.spawn(async move {
                tokio::time::sleep(delay).await;
                timer
            });
        }
        while let Some(notification) = effects.to_notify() {
            match notification {
                OwnedNotification::Active => is_active = true,
                // A member that renews its identity has no timers until it accepts a message. If all
                // members do so at once, each discards the messages to its old identity, and foca 2.0
                // stays silent for good. Only an announcement is accepted for any identity.
                OwnedNotification::Idle | OwnedNotification::Rejoin(_) => is_active = false,
                OwnedNotification::MemberDown(_) => saw_failure = true,
                _ => {}
            }
            eprintln!("{notification:?}");
        }
    }

    let members: Vec<_> = foca
        .iter_members()
        .map(|member| member.id().address)
        .collect();
    let is_complete = members.len() + 1 == init.node_ids.len();
    assert("always", "membership converged", is_complete, &members);
    assert("sometimes", "a member was down", saw_failure, &members);
    Ok(())
}

fn config(node_count: usize) -> Result<Config, Box<dyn Error>> {
    let cluster_size = NonZero::new(u32::try_from(node_count)?).ok_or("no nodes")?;
    // The default periods are 30 s and 65 s, which would only make the test longer.
    let announcements = PeriodicParams {
        frequency: Duration::from_secs(2),
        num_members: NonZero::<usize>::MIN,
    };
    Ok(Config {
        periodic_announce: Some(announcements.clone()),
        periodic_announce_to_down_members: Some(announcements),
        ..Config::new_lan(cluster_size)
    })
}

/// Reports an assertion to Swelkie.
fn assert(kind: &str, name: &str, ok: bool, members: &[SocketAddr]) {
    let report = json!({"assert": kind, "name": name, "ok": ok, "details": members});
    eprintln!("{report}");
}
