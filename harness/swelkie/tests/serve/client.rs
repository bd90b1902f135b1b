//! A server of our own, and a client that sends whatever bytes it is told to.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use crate::common::program;

/// Nothing here takes longer, unless it hangs.
const PATIENCE: Duration = Duration::from_secs(60);

/// `swelkie serve`, ended when it is dropped.
pub(super) struct Server {
    pub child: Child,
    pub address: SocketAddr,
    pub token: String,
    _stdout: BufReader<ChildStdout>,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// An answer, taken apart.
#[derive(Debug)]
pub(super) struct Answer {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Answer {
    pub(super) fn text(&self) -> String {
        String::from_utf8(self.body.clone()).expect("UTF-8")
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines().filter_map(|line| line.split_once(": "));
        lines
            .find(|line| line.0.eq_ignore_ascii_case(name))
            .map(|line| line.1)
    }
}

impl Server {
    pub(super) fn start(store: &Path) -> Server {
        Server::start_as(program(), store)
    }

    /// Starts the program in a way of its own.
    pub(super) fn start_as(mut program: Command, store: &Path) -> Server {
        let mut child = program
            .args(["serve", "--listen", "127.0.0.1:0", "--store"])
            .arg(store)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("it starts");
        let mut stdout = BufReader::new(child.stdout.take().expect("piped"));
        let mut url = String::new();
        stdout.read_line(&mut url).expect("an address");
        let parts = url
            .trim()
            .trim_start_matches("http://")
            .split_once("/?token=");
        let (address, token) = parts.unwrap_or_else(|| panic!("a token: {url:?}"));
        let address = address.parse();
        Server {
            token: token.to_owned(),
            address: address.unwrap_or_else(|_| panic!("an address: {url:?}")),
            child,
            _stdout: stdout,
        }
    }

    pub(super) fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).expect("it listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("set");
        stream
    }

    /// The header of a browser that was let in.
    pub(super) fn cookie(&self) -> String {
        format!("Cookie: swelkie-{}={}\r\n", self.address.port(), self.token)
    }

    /// Sends bytes as they are, and the cookie.
    pub(super) fn raw(&self, request: &str) -> Answer {
        let (head, body) = request.split_once("\r\n\r\n").expect("a head");
        self.stranger(&format!("{head}\r\n{}\r\n{body}", self.cookie()))
    }

    /// Sends bytes as they are.
    pub(super) fn stranger(&self, request: &str) -> Answer {
        let mut stream = self.connect();
        stream.write_all(request.as_bytes()).expect("sent");
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).expect("an answer");
        let end = bytes.windows(4).position(|window| window == b"\r\n\r\n");
        let end = end.unwrap_or_else(|| panic!("a head after {request:?}: {bytes:?}"));
        let head = String::from_utf8(bytes[..end].to_vec()).expect("a head is text");
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok());
        Answer {
            status: status.unwrap_or_else(|| panic!("a status: {head}")),
            body: bytes[end + 4..].to_vec(),
            head,
        }
    }

    pub(super) fn request(&self, method: &str, path: &str, headers: &str) -> Answer {
        let host = self.address;
        self.raw(&format!(
            "{method} {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n{headers}\r\n"
        ))
    }

    pub(super) fn get(&self, path: &str) -> Answer {
        self.request("GET", path, "")
    }

    /// The text of a page that must be there.
    pub(super) fn page(&self, path: &str) -> String {
        let answer = self.get(path);
        assert_eq!(answer.status, 200, "{path}: {}", answer.text());
        answer.text()
    }
}

/// Tries again until something is there.
pub(super) fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    for _ in 0..3000 {
        if let Some(found) = look() {
            return found;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    panic!("waited for {what}");
}

/// The only directory of a run below a store's workload.
pub(super) fn only_run(store: &Path, workload: &str) -> Option<PathBuf> {
    let entries = std::fs::read_dir(store.join(workload)).ok()?;
    let mut runs = entries.filter_map(Result::ok).filter(|entry| {
        entry.file_type().is_ok_and(|kind| kind.is_dir())
            && entry.path().join("results.json").exists()
    });
    runs.next().map(|entry| entry.path())
}
