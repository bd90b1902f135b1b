//! One file per node: forward once, and keep what was heard in a file of one's own.
//!
//! ```text
//!   n1 ── 7 ──► n2   stores 7, tells its neighbours
//!               n2   killed, restarts: 7 is there, and is told to all neighbours once more
//!   n1 ── 8 ──► n2   while it was down: n1 does not know, n2 never hears of it
//! ```
//!
//! - Idea: what is new is appended to the node's own file, then told to the topology's
//!   neighbours except its sender, once. No other node opens the file, so nothing is
//!   locked. A node that restarts reads its file and tells its neighbours all of it, once:
//!   what the kill kept it from sending is sent after all.
//! - Source: folklore; a write-ahead log (Gray, "Notes on Data Base Operating Systems",
//!   1978) in front of the flood.
//! - Parameters: `batch` (1000) rumors in a message after a restart.
//! - Cost: flood's messages, and one append per node and rumor. After a restart every rumor
//!   travels once more over the node's links.
//! - Survives delay and reordering, and a kill of what it acknowledged: that is there again,
//!   and if everybody is killed at once everybody hears the rest from the others' files.
//!   Does not survive loss or cuts, nor a kill amid traffic: what is sent to a node that is
//!   down is lost like any message, nobody repeats it, and the node does not ask.

use serde::{Deserialize, Serialize};

use super::replica::BATCH;
use crate::parameters::{ConfigError, Promises, Settings};
use crate::strategy::{About, Context, NoRecord, Peer, Rumor, Strategy, Wire, wire};

/// The own-file strategy. See the module.
#[derive(Clone, Copy, Debug, Default)]
pub struct OwnFile;

/// What nodes say: here are rumors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "gossip")]
pub struct Batch {
    /// The rumors.
    #[serde(rename = "messages", with = "wire::rumors")]
    pub rumors: Vec<Rumor>,
}

impl Wire for Batch {
    fn carried(&self) -> usize {
        self.rumors.len()
    }
}

impl Strategy for OwnFile {
    const ABOUT: About = About {
        name: "own-file",
        family: "flood",
        summary: "stores what is new in its own file and tells its neighbours once",
        parameters: &[BATCH],
        promises: Promises {
            everybody: true,
            loss: false,
            kill: true,
        },
    };
    const STORES: bool = true;

    /// Rumors in a message.
    type Config = usize;
    type Message = Batch;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<usize, ConfigError> {
        Ok(settings.number(BATCH.name))
    }

    fn new(_batch: &usize) -> OwnFile {
        OwnFile
    }

    fn on_neighbours(&mut self, cx: &mut Context<Self>) {
        let stored: Vec<Rumor> = cx.known().collect();
        for batch in stored.chunks(*cx.config()) {
            let rumors = batch.to_vec();
            cx.tell(cx.neighbours(), None, Batch { rumors });
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let rumors = vec![rumor];
        cx.tell(cx.neighbours(), None, Batch { rumors });
    }

    fn on_receive(&mut self, from: Peer, message: &Batch, cx: &mut Context<Self>) {
        let mut new = message.rumors.clone();
        new.retain(|&rumor| cx.deliver(rumor));
        if !new.is_empty() {
            cx.tell(cx.neighbours(), Some(from), Batch { rumors: new });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::registry;
    use crate::strategy::StrategyNode;
    use crate::testing::{Bench, Cluster, line};
    use swelkie_protocol::Seed;

    const TOPOLOGY: &str = r#"{"type":"topology","topology":{"n1":["n2","n3"]},"msg_id":1}"#;

    #[test]
    fn what_is_new_is_in_the_file_before_anybody_hears_of_it_and_is_told_once() {
        let mut bench = Bench::new(StrategyNode::<OwnFile>::new(1000));
        bench.receive("c0", TOPOLOGY);
        let gossip = r#"{"type":"gossip","messages":[7,8]}"#;
        assert_eq!(
            bench.receive("n2", gossip),
            [
                r#"store {"rumor":7}"#.to_owned(),
                r#"store {"rumor":8}"#.to_owned(),
                format!("n3 {gossip}")
            ]
        );
        assert!(bench.receive("n3", gossip).is_empty());
        assert!(!bench.has_timer());
    }

    #[test]
    fn a_restarted_node_tells_its_neighbours_what_is_in_its_file_in_batches() {
        let stored = b"{\"rumor\":1}\n{\"rumor\":2}\n{\"rumor\":3}\n".to_vec();
        let node = StrategyNode::<OwnFile>::new(2);
        let mut bench = Bench::start(node, "n1", &["n1", "n2", "n3"], Seed(2), stored);
        assert_eq!(
            bench.receive("c0", TOPOLOGY)[2..],
            [
                r#"n2 {"type":"gossip","messages":[1,2]}"#,
                r#"n3 {"type":"gossip","messages":[1,2]}"#,
                r#"n2 {"type":"gossip","messages":[3]}"#,
                r#"n3 {"type":"gossip","messages":[3]}"#,
            ]
        );
    }

    /// Five nodes in a line that got four values each while nothing arrived.
    fn cut_off() -> Cluster {
        let mut cluster = Cluster::new(3, 5, || registry::build("own-file").unwrap());
        cluster.topology(&line(5));
        cluster.set_partitioned(true);
        for value in 0..20 {
            let body = format!(r#"{{"type":"broadcast","message":{value}}}"#);
            assert!(cluster.request(value % 5, &body).is_some());
        }
        cluster.run_for(Duration::from_millis(100));
        cluster.set_partitioned(false);
        cluster
    }

    fn shown(cluster: &mut Cluster) -> Vec<usize> {
        let mut read = |node| cluster.read(node, "messages").len();
        (0..5).map(&mut read).collect()
    }

    #[test]
    fn what_was_lost_on_its_way_is_not_told_again_and_a_restarted_node_does_not_ask() {
        let mut cluster = cut_off();
        cluster.run_for(Duration::from_secs(60));
        assert_eq!(shown(&mut cluster), [4; 5]);
        cluster.restart(2, false);
        cluster.run_for(Duration::from_secs(60));
        // Everybody has heard what was in the file of n2, and it what is in no other's.
        assert_eq!(shown(&mut cluster), [8, 8, 4, 8, 8]);
    }
}
