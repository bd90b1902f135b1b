//! A `unique-ids` node whose time goes to waiting for a file lock, as `--trace flame` shows.
//!
//! All nodes increment one counter in `$SWELKIE_SHARED`. The node does not use Swelkie's crates.

use std::error::Error;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tracing::info_span;
use tracing_subscriber::prelude::*;

/// The time for which a write holds the lock, which stands for the sync of a slow disk.
const SYNC_TIME: Duration = Duration::from_millis(5);

fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::registry()
        .with(
            std::env::var_os("SWELKIE_TRACE")
                .and_then(|path| std::fs::File::create(path).ok())
                .map(tracing_flame::FlameLayer::new),
        )
        .init();

    let counter_path = Path::new(&std::env::var("SWELKIE_SHARED")?).join("counter");
    for line in io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let _span = info_span!("handle").entered();

        let mut body = if request["body"]["type"] == "init" {
            json!({"type": "init_ok"})
        } else {
            json!({"type": "generate_ok", "id": increment(&counter_path)?})
        };
        body["in_reply_to"] = request["body"]["msg_id"].clone();

        let reply = json!({"src": request["dest"], "dest": request["src"], "body": body});
        println!("{reply}");
    }
    Ok(())
}

/// Increments the counter in the file at `path`, and returns its new value.
fn increment(path: &Path) -> io::Result<u64> {
    let mut file = File::options()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)?;
    // Closing the file releases the lock.
    info_span!("wait for lock").in_scope(|| file.lock())?;

    let _span = info_span!("update").entered();
    let mut text = String::new();
    file.read_to_string(&mut text)?;
    let value = text.parse().unwrap_or(0) + 1;

    // The number never gets shorter, so it overwrites the whole previous one.
    file.write_all_at(format!("{value}").as_bytes(), 0)?;
    std::thread::sleep(SYNC_TIME);
    Ok(value)
}
