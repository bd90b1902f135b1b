//! Parses and binds the server's listen address.

use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::str::FromStr;

/// An address to listen on, such as `127.0.0.1:8000`, `8000` (on loopback), `[::1]:8000` or
/// `box.example:80`. Port 0 selects a free port.
#[derive(Clone, Debug)]
pub struct Listen {
    /// The address as `host:port`.
    address: String,
    /// The host name, unless the host is an IP address.
    name: Option<String>,
}

/// The error for a string that is not a valid [`Listen`].
#[derive(Debug, thiserror::Error)]
#[error(
    "expected an address and a port, such as 127.0.0.1:8000, 8000 (this machine only) or \
     0.0.0.0:8000 (all interfaces); port 0 selects a free port"
)]
pub struct ParseListenError;

impl FromStr for Listen {
    type Err = ParseListenError;

    fn from_str(text: &str) -> Result<Listen, ParseListenError> {
        if let Ok(port) = text.parse() {
            return Ok(Listen::loopback(port));
        }
        if text.parse::<SocketAddr>().is_ok() {
            return Ok(Listen {
                address: text.to_owned(),
                name: None,
            });
        }

        let (name, port) = text.rsplit_once(':').ok_or(ParseListenError)?;
        if !is_host_name(name) || port.parse::<u16>().is_err() {
            return Err(ParseListenError);
        }
        Ok(Listen {
            address: text.to_owned(),
            name: Some(name.to_owned()),
        })
    }
}

fn is_host_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_'))
}

impl fmt::Display for Listen {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.address)
    }
}

impl Listen {
    /// Returns the address of `port` that only this machine can reach.
    #[must_use]
    pub fn loopback(port: u16) -> Listen {
        Listen {
            address: format!("127.0.0.1:{port}"),
            name: None,
        }
    }

    pub(super) fn bind(&self) -> io::Result<(TcpListener, Listening)> {
        let listener = TcpListener::bind(&self.address)?;
        let listening = Listening {
            address: listener.local_addr()?,
            name: self.name.clone(),
        };
        Ok((listener, listening))
    }
}

/// Returns a suffix for the message of a failed `bind` that explains how to fix it.
pub(super) fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            ": another program is listening on it; use another port, or `--port 0` for a free one"
        }
        io::ErrorKind::PermissionDenied => ": use port 1024 or above",
        io::ErrorKind::AddrNotAvailable => ": this machine does not have that address",
        _ => "",
    }
}

/// The address that a server is bound to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listening {
    /// The socket address, with the actual port.
    pub address: SocketAddr,
    /// The host name in `--listen name:port`, unless it was an IP address.
    pub name: Option<String>,
}

impl Listening {
    /// Returns `true` if only this machine can reach the server.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        self.address.ip().is_loopback()
    }

    /// Returns the URL of the start page for a browser on this machine.
    #[must_use]
    pub fn url(&self) -> String {
        let port = self.address.port();
        if let Some(name) = &self.name {
            return format!("http://{name}:{port}/");
        }
        match self.address.ip() {
            IpAddr::V4(ip) if ip.is_unspecified() => format!("http://127.0.0.1:{port}/"),
            IpAddr::V6(ip) if ip.is_unspecified() => format!("http://[::1]:{port}/"),
            _ => format!("http://{}/", self.address),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serve::Server;

    #[test]
    fn listen_addresses_parse_and_display() {
        for (text, expected) in [
            ("8000", "127.0.0.1:8000"),
            ("127.0.0.1:0", "127.0.0.1:0"),
            ("[::1]:80", "[::1]:80"),
            ("0.0.0.0:80", "0.0.0.0:80"),
            ("box.example:80", "box.example:80"),
        ] {
            assert_eq!(text.parse::<Listen>().expect(text).to_string(), expected);
        }
        for text in [
            "",
            "box",
            ":",
            ":80",
            "box:",
            "box:99999",
            "a b:80",
            "::1:80",
            "http://x:80",
        ] {
            let error = text.parse::<Listen>().expect_err(text).to_string();
            assert!(error.contains("127.0.0.1:8000"), "{text}: {error}");
        }
    }

    #[test]
    fn port_in_use_is_explained() {
        let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = taken.local_addr().expect("bound").port();
        let result = Server::bind("store".into(), &Listen::loopback(port));
        let error = result.expect_err("taken").to_string();
        assert!(error.contains("another program"), "{error}");
    }
}
