//! A gossip strategy, and Swelkie's command line with that strategy added.

use std::process::ExitCode;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_cli::App;
use swelkie_cli::strategy::{
    Among, ConfigError, Context, Kind, NoRecord, Parameter, Peer, Rumor, Settings, Strategy,
    StrategyInfo, Tag, TopologyUse, Wire, wire,
};

fn main() -> ExitCode {
    App::new().strategy::<Mine>("mine").main()
}

/// Pushes each new rumor to random peers twice: at once, and again after a delay.
///
/// Each node has one value of this type. Add fields for any state that a node needs.
struct Mine;

/// The parameters, which all nodes share.
#[derive(Clone, Debug)]
struct Config {
    fanout: u32,
    delay: Duration,
    among: Among,
}

/// The message that nodes exchange. Use an enum for several kinds of message.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename = "push")]
struct Push {
    // A `Rumor` is a local index. `wire::rumor` sends the value that it stands for.
    #[serde(with = "wire::rumor")]
    rumor: Rumor,
}

impl Wire for Push {
    fn rumor_count(&self) -> usize {
        1
    }
}

impl Strategy for Mine {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "pushes each new value to random peers twice",
        parameters: &[
            Parameter {
                name: "fanout",
                kind: Kind::Peers,
                default: "3",
                summary: "the number of peers per push",
            },
            Parameter {
                name: "delay",
                kind: Kind::Duration,
                default: "200ms",
                summary: "the time between the two pushes",
            },
            Among::PARAMETER,
        ],
        // Push to any node, or only to neighbors if the user names a topology.
        topology: TopologyUse::WhenNamed,
        ..StrategyInfo::DEFAULT
    };

    type Config = Config;
    type Message = Push;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            fanout: settings.number_u32("fanout"),
            delay: settings.duration("delay"),
            among: Among::from_settings(settings),
        })
    }

    fn new(_config: &Config) -> Mine {
        Mine
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        spread(rumor, cx);
    }

    fn on_receive(&mut self, _from: Peer, message: &Push, cx: &mut Context<Self>) {
        let is_new = cx.deliver(message.rumor);
        if is_new {
            spread(message.rumor, cx);
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        push(Rumor(tag.0), cx);
    }
}

/// Pushes a new rumor, and sets a timer whose tag names the rumor.
fn spread(rumor: Rumor, cx: &mut Context<Mine>) {
    push(rumor, cx);
    cx.set_timer(cx.config().delay, Tag(rumor.0));
}

fn push(rumor: Rumor, cx: &mut Context<Mine>) {
    let peers = cx.config().among.peers(cx);
    cx.send_to_sample(peers, cx.config().fanout, None, Push { rumor });
}

#[cfg(test)]
mod tests {
    use swelkie_cli::swelkie::{Harness, Registry, RunSpec};

    use super::Mine;

    #[test]
    fn reaches_all_nodes_without_faults() {
        let registry = Registry::new().strategy::<Mine>("mine").unwrap();
        let spec = RunSpec::builder("broadcast")
            .builtin("mine:fanout=4")
            .sim(true)
            .no_store()
            .build();
        Harness::new(registry).run(&spec).unwrap().assert_valid();
    }
}
