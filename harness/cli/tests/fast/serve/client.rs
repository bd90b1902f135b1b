//! A `swelkie serve` child process, and a raw HTTP client that can send malformed requests.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use crate::common::program;

/// The socket read timeout. Only a hung server should reach it.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A `swelkie serve` process that is killed on drop.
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

/// A parsed HTTP response.
#[derive(Debug)]
pub(super) struct Response {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Response {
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
        Server::start_with(program(), store)
    }

    /// Starts the server through `program`, which may be a wrapper around the binary.
    pub(super) fn start_with(mut program: Command, store: &Path) -> Server {
        let mut child = program
            .args(["serve", "--port", "0", "--store"])
            .arg(store)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("the server should start");
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let mut url = String::new();
        stdout.read_line(&mut url).expect("an address");
        let parts = url
            .trim()
            .trim_start_matches("http://")
            .split_once("/?token=");
        let (address, token) = parts.unwrap_or_else(|| panic!("no token in {url:?}"));
        let address = address.parse();
        Server {
            token: token.to_owned(),
            address: address.unwrap_or_else(|_| panic!("no address in {url:?}")),
            child,
            _stdout: stdout,
        }
    }

    pub(super) fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).expect("the server should be listening");
        stream
            .set_read_timeout(Some(READ_TIMEOUT))
            .expect("failed to set the timeout");
        stream
    }

    /// Returns the `Cookie` header of an authenticated browser.
    pub(super) fn cookie(&self) -> String {
        format!("Cookie: swelkie-{}={}\r\n", self.address.port(), self.token)
    }

    /// Sends a raw request with the authentication cookie added.
    pub(super) fn send(&self, request: &str) -> Response {
        let (head, body) = request.split_once("\r\n\r\n").expect("a head");
        self.send_unauthenticated(&format!("{head}\r\n{}\r\n{body}", self.cookie()))
    }

    /// Sends a raw request unchanged.
    pub(super) fn send_unauthenticated(&self, request: &str) -> Response {
        let mut stream = self.connect();
        stream
            .write_all(request.as_bytes())
            .expect("failed to send the request");
        let mut bytes = Vec::new();
        stream
            .read_to_end(&mut bytes)
            .expect("failed to read the response");
        let end = bytes.windows(4).position(|window| window == b"\r\n\r\n");
        let end =
            end.unwrap_or_else(|| panic!("no header in the response to {request:?}: {bytes:?}"));
        let head = String::from_utf8(bytes[..end].to_vec()).expect("the header should be UTF-8");
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok());
        Response {
            status: status.unwrap_or_else(|| panic!("no status in {head}")),
            body: bytes[end + 4..].to_vec(),
            head,
        }
    }

    pub(super) fn request(&self, method: &str, path: &str, headers: &str) -> Response {
        let host = self.address;
        self.send(&format!(
            "{method} {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n{headers}\r\n"
        ))
    }

    pub(super) fn get(&self, path: &str) -> Response {
        self.request("GET", path, "")
    }

    /// Returns the body at `path`, and asserts that the status is 200.
    pub(super) fn page(&self, path: &str) -> String {
        let response = self.get(path);
        assert_eq!(response.status, 200, "{path}: {}", response.text());
        response.text()
    }
}

/// Calls `poll` until it returns a value. Panics after about a minute.
pub(super) fn wait_for<T>(description: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    for _ in 0..3000 {
        if let Some(found) = poll() {
            return found;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    panic!("timed out waiting for {description}");
}

/// Returns the directory of a workload's only run, once it contains `results.json`.
pub(super) fn only_run(store: &Path, workload: &str) -> Option<PathBuf> {
    let entries = std::fs::read_dir(store.join(workload)).ok()?;
    let mut runs = entries.filter_map(Result::ok).filter(|entry| {
        entry.file_type().is_ok_and(|kind| kind.is_dir())
            && entry.path().join("results.json").exists()
    });
    runs.next().map(|entry| entry.path())
}
