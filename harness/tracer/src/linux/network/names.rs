//! Resolves host names for a node, through emulated files such as `/etc/hosts` and an emulated DNS
//! server.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddrV4};

use swelkie_protocol::NodeId;
use swelkie_protocol::socket::node_ip;

use crate::NetworkSettings;
use crate::system::machine;

/// The name server in the emulated `/etc/resolv.conf`. No node has this address.
pub(super) const NAME_SERVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 0, 0, 53), 53);

/// Returns the host name of a node, which is its name if that is a valid host name.
pub(super) fn hostname(settings: &NetworkSettings) -> &str {
    as_hostname(&settings.name).unwrap_or(machine::HOSTNAME)
}

fn as_hostname(name: &NodeId) -> Option<&str> {
    const MAX_LEN: usize = 64;

    let name = name.as_str();
    let is_plain = name
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    (is_plain && (1..=MAX_LEN).contains(&name.len())).then_some(name)
}

/// Iterates over the names that a node can resolve, and their addresses.
fn hosts(settings: &NetworkSettings) -> impl Iterator<Item = (&str, Ipv4Addr)> {
    let is_client = settings.index >= settings.nodes.len();
    let client = is_client.then_some((settings.index, &settings.name));
    let named = settings
        .nodes
        .iter()
        .enumerate()
        .chain(client)
        .filter_map(|(index, name)| Some((as_hostname(name)?, node_ip(index))));
    [("localhost", Ipv4Addr::LOCALHOST)]
        .into_iter()
        .chain(named)
}

/// Returns the contents of `path` if it configures name resolution.
pub(super) fn emulated_file(path: &str, settings: &NetworkSettings) -> Option<String> {
    match path {
        "/etc/hostname" | "/proc/sys/kernel/hostname" => Some(format!("{}\n", hostname(settings))),
        "/etc/resolv.conf" => Some(format!("nameserver {}\n", NAME_SERVER.ip())),
        "/etc/nsswitch.conf" => Some(name_services(&std::fs::read_to_string(path).ok()?)),
        "/etc/hosts" => {
            let mut text = String::new();
            for (name, ip) in hosts(settings) {
                let _ = writeln!(text, "{ip} {name}");
            }
            Some(text)
        }
        _ => None,
    }
}

/// Rewrites the host's `nsswitch.conf` so that host names come only from files and DNS. Other
/// sources, such as systemd-resolved and mDNS, would ask a daemon outside the simulation.
fn name_services(original: &str) -> String {
    let mut lines: Vec<&str> = original
        .lines()
        .filter(|line| !line.trim_start().starts_with("hosts"))
        .collect();
    lines.push("hosts: files dns\n");
    lines.join("\n")
}

/// The name server's reaction to a query.
pub(super) struct Answer {
    pub(super) message: Vec<u8>,
    /// The name, if the query asked for the address of a host that does not exist.
    pub(super) unknown_host: Option<String>,
}

/// Answers a DNS query (RFC 1035, section 4). Returns `None` if the query is malformed.
pub(super) fn answer(query: &[u8], settings: &NetworkSettings) -> Option<Answer> {
    const HEADER_LEN: usize = 12;
    /// An authoritative response of a server that offers recursion.
    const RESPONSE: u16 = 0x8580;
    const NAME_ERROR: u16 = 3;
    const TYPE_A_CLASS_IN: [u8; 4] = [0, 1, 0, 1];
    /// A compressed name that points to the name in the question.
    const QUESTION_NAME: [u8; 2] = [0xc0, HEADER_LEN as u8];
    const TTL_SECONDS: u32 = 60;

    let (name, name_len) = parse_name(query.get(HEADER_LEN..)?)?;
    let question = query.get(HEADER_LEN..HEADER_LEN + name_len + TYPE_A_CLASS_IN.len())?;
    let wants_address = question.ends_with(&TYPE_A_CLASS_IN);
    let host = hosts(settings).find(|(host, _)| host.eq_ignore_ascii_case(&name));

    let flags = RESPONSE | if host.is_some() { 0 } else { NAME_ERROR };
    let has_record = host.is_some() && wants_address;
    // The id, the flags, and the numbers of questions, answers, authorities and additional records.
    let mut message = query[..2].to_vec();
    for word in [flags, 1, has_record.into(), 0, 0] {
        message.extend(word.to_be_bytes());
    }
    message.extend(question);

    if let Some((_, ip)) = host
        && wants_address
    {
        message.extend(QUESTION_NAME);
        message.extend(TYPE_A_CLASS_IN);
        message.extend(TTL_SECONDS.to_be_bytes());
        message.extend((ip.octets().len() as u16).to_be_bytes());
        message.extend(ip.octets());
    }
    Some(Answer {
        message,
        unknown_host: (host.is_none() && wants_address).then_some(name),
    })
}

/// Parses a sequence of labels. Returns the dotted name and the length of its encoding.
fn parse_name(bytes: &[u8]) -> Option<(String, usize)> {
    const MAX_NAME_LEN: usize = 255;

    let mut labels = Vec::new();
    let mut position = 0;
    while position < MAX_NAME_LEN {
        let len = usize::from(*bytes.get(position)?);
        position += 1;
        if len == 0 {
            return Some((labels.join("."), position));
        }
        labels.push(String::from_utf8_lossy(
            bytes.get(position..position + len)?,
        ));
        position += len;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings() -> NetworkSettings {
        NetworkSettings {
            index: 2,
            name: "c0".into(),
            nodes: ["two words".into(), "n1".into()].into(),
            port_seed: 0,
            unread_limit: u64::MAX,
        }
    }

    fn query(name: &[u8], record_type: u8) -> Vec<u8> {
        let header = [7, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        [&header, name, &[0, 0, record_type, 0, 1]].concat()
    }

    #[test]
    fn hosts_file_lists_valid_names_and_the_client_itself() {
        assert_eq!(
            emulated_file("/etc/hosts", &settings()).unwrap(),
            "127.0.0.1 localhost\n10.0.0.101 n1\n10.0.0.102 c0\n"
        );
    }

    #[test]
    fn name_server_knows_only_the_ipv4_addresses_of_nodes() {
        const A: u8 = 1;
        const AAAA: u8 = 28;

        let known = answer(&query(b"\x02N1", A), &settings()).unwrap();
        assert!(known.message.starts_with(&[7, 7, 0x85, 0x80, 0, 1, 0, 1]));
        assert!(known.message.ends_with(&[0, 4, 10, 0, 0, 101]));

        let ipv6 = answer(&query(b"\x02n1", AAAA), &settings()).unwrap();
        assert!(ipv6.message.starts_with(&[7, 7, 0x85, 0x80, 0, 1, 0, 0]));

        let unknown = answer(&query(b"\x02db\x03com", A), &settings()).unwrap();
        assert_eq!(unknown.message[3], 0x83);
        assert_eq!(unknown.unknown_host.as_deref(), Some("db.com"));

        assert!(answer(&query(b"\x3fshort", A), &settings()).is_none());
    }

    #[test]
    fn only_the_sources_of_host_names_are_replaced() {
        let original = "passwd: files sss\nhosts: resolve [!UNAVAIL=return] files\n";
        assert_eq!(
            name_services(original),
            "passwd: files sss\nhosts: files dns\n"
        );
    }
}
