//! The node in `node.rs`, with one tokio task per message.
#[allow(dead_code)]
#[path = "../node.rs"]
mod node;

use tokio::io::{AsyncBufReadExt, BufReader, stdin};

async fn handle(line: String) {
    if let Some(reply) = node::reply(&line) {
        println!("{reply}");
    }
    while line.contains("node_ids") {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        println!("{}", node::tick(&line));
    }
}

fn main() {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut lines = BufReader::new(stdin()).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            tokio::spawn(handle(line));
        }
    });
}
