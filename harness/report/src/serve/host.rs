//! Protection against DNS rebinding.
//!
//! A hostile site can make its own name resolve to 127.0.0.1 after its page has loaded. The
//! browser then treats this server as that site's origin. Such requests still carry the site's
//! name in `Host`, so the server accepts only names of this machine.

use std::net::IpAddr;

use hyper::header;
use hyper::http::request::Parts;

use super::Listening;

/// Returns `true` if the request names this machine and no other host, both in its `Host` header
/// and in the authority of an absolute-form target.
pub(super) fn is_addressed_to(listening: &Listening, request: &Parts) -> bool {
    let mut headers = request.headers.get_all(header::HOST).iter();
    let (Some(host), None) = (headers.next(), headers.next()) else {
        return false;
    };
    let authority = request.uri.authority();
    host.to_str().is_ok_and(|host| is_local(listening, host))
        && authority.is_none_or(|authority| is_local(listening, authority.as_str()))
}

/// Returns `true` if `host` is this machine. The port is ignored, because a tunnel may use another.
/// An IP address cannot be rebound, so a server on all interfaces accepts any IP address.
fn is_local(listening: &Listening, host: &str) -> bool {
    let Some(name) = without_port(host) else {
        return false;
    };
    if let Ok(ip) = name.parse::<IpAddr>() {
        let bound = listening.address.ip();
        return ip.is_loopback() || ip == bound || bound.is_unspecified();
    }

    let configured = listening.name.as_deref();
    name.eq_ignore_ascii_case("localhost")
        || configured.is_some_and(|configured| name.eq_ignore_ascii_case(configured))
}

/// Returns the host part of `host`, `host:80` or `[::1]:80`.
fn without_port(host: &str) -> Option<&str> {
    let (name, port) = match host.strip_prefix('[') {
        Some(bracketed) => {
            let (name, rest) = bracketed.split_once(']')?;
            (name, rest.strip_prefix(':').unwrap_or(rest))
        }
        None => host.split_once(':').unwrap_or((host, "")),
    };
    port.bytes()
        .all(|byte| byte.is_ascii_digit())
        .then_some(name)
}

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;

    fn listening(address: &str, name: Option<&str>) -> Listening {
        Listening {
            address: address.parse().expect("an address"),
            name: name.map(str::to_owned),
        }
    }

    fn accepts(listening: &Listening, hosts: &[&str]) -> bool {
        let mut request = Request::builder();
        for &host in hosts {
            request = request.header(header::HOST, host);
        }
        let (request, ()) = request.body(()).unwrap().into_parts();
        is_addressed_to(listening, &request)
    }

    #[test]
    fn loopback_names_are_accepted_on_any_port() {
        let server = listening("127.0.0.1:4000", None);
        for host in [
            "localhost",
            "LocalHost:9",
            "127.0.0.1:4000",
            "127.9.9.9",
            "[::1]:4000",
            "[::1]",
        ] {
            assert!(accepts(&server, &[host]), "{host}");
        }
    }

    #[test]
    fn other_names_are_rejected() {
        let server = listening("127.0.0.1:4000", None);
        for host in [
            "",
            "evil.example",
            "localhost.evil.example",
            "evil.example:4000",
            "127.0.0.1.evil.example",
            "localhost:80@evil.example",
            "[::1]evil",
            "192.0.2.7",
            "::1",
        ] {
            assert!(!accepts(&server, &[host]), "{host}");
        }
        assert!(!accepts(&server, &[]));
        assert!(!accepts(&server, &["localhost", "evil.example"]));
    }

    #[test]
    fn all_interfaces_accept_any_ip_and_the_configured_name() {
        let server = listening("0.0.0.0:80", Some("box.example"));
        assert!(accepts(&server, &["192.0.2.7"]));
        assert!(accepts(&server, &["box.example:80"]));
        assert!(!accepts(&server, &["evil.example"]));
    }
}
