//! `swelkie serve`: a local web page over the store.
//!
//! stdout has the address and nothing else; SIGINT and SIGTERM end it at once, as nothing is
//! written.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;
use swelkie_report::serve::{Listen, Listening, Server};
use tempfile::TempPath;

use super::{Failure, screen};

/// Shown under `swelkie serve --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie serve --open
  swelkie serve --store /shared/store --listen 8000

It listens on this machine only, unless --listen says otherwise, and never writes into the store.
The address has a token in it: without that nobody is answered, nor other users of this machine.";

/// Everything after `swelkie serve`.
#[derive(Args, Clone, Debug)]
pub struct ServeArguments {
    /// Where runs are kept; it need not exist yet
    #[arg(long, value_name = "DIR", default_value = super::arguments::store())]
    store: PathBuf,
    /// Where to listen: 127.0.0.1:8000, or 8000; port 0 takes a free one. An address that
    /// others can reach shows everything in the store to whoever has the token
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:0")]
    listen: Listen,
    /// Opens the page in a browser
    #[arg(long)]
    open: bool,
}

/// Serves until the process ends.
pub fn run(arguments: &ServeArguments) -> Result<u8, Failure> {
    let store = &arguments.store;
    if store.exists() && !store.is_dir() {
        return Err(Failure::Usage(format!(
            "--store {}: this is no directory; expected the one that runs are kept in, such as store",
            store.display()
        )));
    }
    let server = Server::bind(store.clone(), &arguments.listen)
        .map_err(|error| Failure::Usage(error.to_string()))?;
    let url = server.url();
    announce(arguments, server.listening(), &url)?;
    let note = match arguments.open {
        true => open(&url),
        false => None,
    };
    server.run(note)?;
    Ok(0)
}

fn announce(arguments: &ServeArguments, listening: &Listening, url: &str) -> io::Result<()> {
    let store = arguments.store.display().to_string();
    let waits = if arguments.store.exists() {
        ""
    } else {
        ", once there are any"
    };
    anstream::eprintln!(
        "The runs in {}{waits} are at the address below; Ctrl-C ends this.",
        screen::name(&store)
    );
    if !listening.is_loopback() {
        anstream::eprintln!(
            "warning: whoever can reach {} and has the token can read everything in the store: \
             messages, what nodes wrote, and the commands of runs. Nothing is encrypted, the \
             token neither. Without --listen only this machine can reach it.",
            listening.address
        );
    }
    let mut out = io::stdout().lock();
    match writeln!(out, "{url}").and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Opens a browser. Without one the address is still there to be typed. Every user can see
/// what a command is given: it gets a file that only this one can read, and that leads there.
fn open(url: &str) -> Option<TempPath> {
    let opened = redirect_in_browser(url);
    match &opened {
        // One that is packaged as a snap has a /tmp of its own.
        Ok(_) => anstream::eprintln!(
            "If the browser does not find its file, open the address above yourself."
        ),
        Err(error) => anstream::eprintln!("{error:#}: open the address above yourself"),
    }
    opened.ok()
}

/// Opens a private temporary file that redirects to `url`. Returns the file.
fn redirect_in_browser(url: &str) -> anyhow::Result<TempPath> {
    let mut file = tempfile::Builder::new()
        .prefix("swelkie-serve-")
        .suffix(".html")
        .tempfile()?;
    write!(file, "<meta http-equiv=refresh content=\"0; url={url}\">")?;
    screen::browse(file.path())?;
    Ok(file.into_temp_path())
}
