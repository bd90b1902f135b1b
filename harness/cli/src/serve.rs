//! `swelkie serve`: a local web interface to the store.
//!
//! Only the URL is printed to stdout. The server writes nothing to the store, so SIGINT and SIGTERM
//! terminate it immediately.

use std::io::{self, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use swelkie::ExitStatus;
use swelkie_report::serve::{Listen, Listening, Server};
use tempfile::TempPath;

use super::error::{bail_usage, usage_error};
use super::{print, terminal};

/// The text at the end of `swelkie serve --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie serve --open
  swelkie serve --store /shared/store --port 8000

The server listens on localhost unless --host or --listen is given, and never writes to the store.
The URL contains an access token. Requests without it are rejected, even from this machine.";

/// The arguments of `swelkie serve`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ServeArguments {
    /// Serve the runs in this directory, which need not exist yet
    #[arg(long, value_name = "DIR", default_value = super::arguments::default_store())]
    store: PathBuf,
    /// Listen on this address or host name instead of localhost, such as 0.0.0.0
    #[arg(short = 'b', long, conflicts_with = "listen")]
    host: Option<String>,
    /// Listen on this port; 0 picks a free port
    #[arg(short, long, default_value_t = 8080, conflicts_with = "listen")]
    port: u16,
    /// Listen on this address and port instead, such as 0.0.0.0:8000. If other machines can reach
    /// the address, anyone who has the printed URL can read the whole results directory
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<Listen>,
    /// Open the URL in a browser
    #[arg(long)]
    open: bool,
}

impl ServeArguments {
    /// Returns the address that `--listen`, or `--host` and `--port`, select.
    ///
    /// # Errors
    /// Returns an error if `--host` is neither an IP address nor a host name.
    pub(super) fn address(&self) -> Result<Listen> {
        let Some(host) = &self.host else {
            return Ok(self.listen.clone().unwrap_or(Listen::loopback(self.port)));
        };

        // An IPv6 address needs brackets before a port.
        let address = match host.parse::<IpAddr>() {
            Ok(ip) => SocketAddr::new(ip, self.port).to_string(),
            Err(_) => format!("{host}:{}", self.port),
        };
        match address.parse() {
            Ok(address) => Ok(address),
            Err(_) => bail_usage!(
                "--host {}: expected an IP address or a host name, without a port",
                terminal::display_name(host)
            ),
        }
    }
}

/// Serves the store until the process is terminated.
pub(crate) fn run(arguments: &ServeArguments) -> Result<ExitStatus> {
    let store = &arguments.store;
    if store.exists() && !store.is_dir() {
        bail_usage!(
            "--store {} is not a directory; expected a directory of stored runs, such as `store`",
            store.display()
        );
    }

    let server = Server::bind(store.clone(), &arguments.address()?).map_err(usage_error)?;
    let url = server.url();
    announce(arguments, server.listening(), &url)?;

    let redirect_file = if arguments.open { open(&url) } else { None };
    server.run(redirect_file)?;
    Ok(ExitStatus::Success)
}

/// Prints the URL to stdout, and notes about it to stderr.
fn announce(arguments: &ServeArguments, listening: &Listening, url: &str) -> io::Result<()> {
    let store = arguments.store.display().to_string();
    let empty_note = if arguments.store.exists() {
        ""
    } else {
        " (which does not exist yet)"
    };
    eprintln!(
        "Serving {}{empty_note} at the URL below. Press Ctrl-C to stop.",
        terminal::display_name(&store)
    );

    if !listening.is_loopback() {
        let flag = match arguments.host {
            Some(_) => "--host",
            None => "--listen",
        };
        eprintln!(
            "warning: anyone who can reach {} and has the token can read the entire store: \
             messages, node logs and the commands of runs. Traffic is not encrypted, including the \
             token. Omit {flag} to accept only local connections.",
            listening.address
        );
    }

    print(&format!("{url}\n"))
}

/// Opens `url` in a browser, or prints a hint if that fails. Returns the redirect file.
///
/// Command lines are visible to all users, so the browser is passed a private file that redirects
/// to the URL, rather than the URL with its token.
fn open(url: &str) -> Option<TempPath> {
    match redirect_in_browser(url) {
        Ok(redirect_file) => {
            // Print a hint, because a browser that is installed as a snap has a private `/tmp`, and
            // cannot see the file.
            eprintln!("If the browser reports a missing file, open the URL above manually.");
            Some(redirect_file)
        }
        Err(error) => {
            eprintln!("{error:#}; open the URL above manually");
            None
        }
    }
}

/// Opens a private temporary file that redirects to `url`. Returns the file.
fn redirect_in_browser(url: &str) -> Result<TempPath> {
    let mut file = tempfile::Builder::new()
        .prefix("swelkie-serve-")
        .suffix(".html")
        .tempfile()?;
    write!(file, "<meta http-equiv=refresh content=\"0; url={url}\">")?;
    terminal::open_in_browser(file.path())?;
    Ok(file.into_temp_path())
}
