//! A local web page over a store: its runs, their reports and files, and how far a run in
//! progress is.
//!
//! ```text
//!   connection ─► guard, key ─► handler ─┬► pages   the list, a run
//!                 who may       what is  ├► views   `ls`, `show` and `report` tell it all
//!                 ask           asked    └► files   below the store, links not followed
//! ```
//!
//! Nothing is ever written. Requests are untrusted (any page in the same browser can make
//! them), and so are the files: nodes wrote into them. `guard` and `key` have the rules for
//! the first; for the second, everything shown is escaped, and what is sent as it is is text.
//!
//! The server is hyper's HTTP/1 on a current-thread tokio: routes are a pure function here,
//! so a framework would add little but its build (of axum with tower-http: 49 packages
//! instead of 19, and 4 to 6 times the time).

mod answer;
mod files;
mod guard;
mod handler;
mod key;
mod listen;
mod pages;

use std::convert::Infallible;
use std::io;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tempfile::TempPath;
use tokio::sync::Semaphore;

use answer::{Answer, Problem};
use guard::Refusal;
use handler::{Handler, RequestTarget};
use key::AccessKey;

pub use guard::Listening;
pub use listen::Listen;

/// So many connections are open at once; others wait.
const CONNECTIONS: usize = 256;
/// So many threads read files.
const READERS: usize = 16;
/// How long a connection may take to say what it wants; an answer takes as long as it takes.
const PATIENCE: Duration = Duration::from_secs(10);

/// A server that listens and does not answer yet.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    listening: Listening,
    key: AccessKey,
    handler: Handler,
}

impl Server {
    /// Listens. The store need not exist yet.
    ///
    /// # Errors
    /// If it cannot listen there; the text says what to do.
    pub fn bind(store: PathBuf, listen: &Listen) -> Result<Server, String> {
        let (listener, listening) = listen.bind()?;
        let key = AccessKey::draw(listening.address.port());
        Ok(Server {
            listener,
            listening,
            key: key.map_err(|error| format!("cannot draw a token: /dev/urandom: {error}"))?,
            handler: Handler::new(store),
        })
    }

    /// Where it listens.
    #[must_use]
    pub fn listening(&self) -> &Listening {
        &self.listening
    }

    /// The address of the page, with the token that lets a browser in.
    #[must_use]
    pub fn url(&self) -> String {
        self.listening.url() + &self.key.query()
    }

    /// Answers until the process ends. `note` is a file that has the address in it; it is
    /// deleted as soon as somebody used that.
    ///
    /// # Errors
    /// If it cannot begin.
    pub fn run(self, note: Option<TempPath>) -> io::Result<Infallible> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .enable_time()
            .max_blocking_threads(READERS)
            .build()?;
        self.listener.set_nonblocking(true)?;
        let shared = Arc::new(ServerState {
            listening: self.listening,
            key: self.key,
            note: Mutex::new(note),
            handler: Arc::new(self.handler),
        });
        runtime.block_on(async {
            let listener = tokio::net::TcpListener::from_std(self.listener)?;
            accept(listener, shared).await
        })
    }
}

#[derive(Debug)]
struct ServerState {
    listening: Listening,
    key: AccessKey,
    note: Mutex<Option<TempPath>>,
    handler: Arc<Handler>,
}

async fn accept(
    listener: tokio::net::TcpListener,
    shared: Arc<ServerState>,
) -> io::Result<Infallible> {
    let places = Arc::new(Semaphore::new(CONNECTIONS));
    loop {
        let place = Arc::clone(&places).acquire_owned().await;
        let Ok((stream, _)) = listener.accept().await else {
            // Out of descriptors, or the peer went: neither is the end.
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        let shared = Arc::clone(&shared);
        tokio::spawn(async move {
            converse(stream, shared, PATIENCE).await;
            drop(place);
        });
    }
}

/// Answers the requests of a connection, until none comes for so long.
async fn converse(stream: tokio::net::TcpStream, shared: Arc<ServerState>, patience: Duration) {
    let service = service_fn(move |request| {
        let shared = Arc::clone(&shared);
        async move { Ok::<Answer, Infallible>(respond(&shared, &request).await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(patience)
        .serve_connection(TokioIo::new(stream), service);
    // What breaks a connection is its client's.
    let _ = connection.await;
}

async fn respond(shared: &ServerState, request: &Request<Incoming>) -> Answer {
    if let Err(refusal) = admit(&shared.listening, request) {
        return refused(refusal);
    }
    let target = RequestTarget::parse(request.uri().path(), request.uri().query());
    let token = target.as_ref().and_then(|target| target.value("token"));
    if token.is_some_and(|token| shared.key.fits(token)) {
        return shared.let_in(request);
    }
    let cookies = request.headers().get_all(header::COOKIE).iter();
    let mut cookies = cookies.filter_map(|cookies| cookies.to_str().ok());
    if !cookies.any(|cookies| shared.key.is_among(cookies)) {
        return refused(Refusal::Key);
    }
    let Some(target) = target else {
        return Problem::absent().into();
    };
    let handler = Arc::clone(&shared.handler);
    let answer = tokio::task::spawn_blocking(move || handler.answer(&target)).await;
    let answer = answer.unwrap_or_else(|_| {
        let text = "This is a bug in Swelkie: please report what stands on its stderr.";
        Err(Problem(StatusCode::INTERNAL_SERVER_ERROR, text.to_owned()))
    });
    answer.unwrap_or_else(Answer::from)
}

impl ServerState {
    /// Leaves the token with the browser and sends it on to an address without one.
    fn let_in(&self, request: &Request<Incoming>) -> Answer {
        let note = self
            .note
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        drop(note);
        let mut answer: Answer = Problem(StatusCode::FOUND, String::new()).into();
        let cookie = HeaderValue::from_str(&self.key.set_cookie()).expect("plain text");
        answer.headers_mut().insert(header::SET_COOKIE, cookie);
        let home = HeaderValue::from_static("/");
        answer.headers_mut().insert(header::LOCATION, home);
        // A browser that follows a link on somebody else's page keeps a strict cookie back,
        // after a redirection too; where our own answer sends it, it does not.
        let site = request.headers().get("sec-fetch-site");
        if site.is_some_and(|site| site == "cross-site") {
            *answer.status_mut() = StatusCode::OK;
            let home = HeaderValue::from_static("0; url=/");
            answer.headers_mut().insert(header::REFRESH, home);
        }
        answer
    }
}

/// The hosts that a request names, and its method.
fn admit(listening: &Listening, request: &Request<Incoming>) -> Result<(), Refusal> {
    let named = request.headers().get_all(header::HOST).iter();
    let mut hosts = Vec::new();
    for host in named {
        hosts.push(host.to_str().map_err(|_| Refusal::Host)?);
    }
    if hosts.len() > 1 {
        return Err(Refusal::Host);
    }
    let authority = request.uri().authority();
    hosts.extend(authority.map(|authority| authority.as_str()));
    listening.admit(request.method(), &hosts)
}

fn refused(refusal: Refusal) -> Answer {
    let (status, text) = match refusal {
        Refusal::Method => (
            StatusCode::METHOD_NOT_ALLOWED,
            "This page only shows things: GET and HEAD.",
        ),
        Refusal::Host => (
            StatusCode::MISDIRECTED_REQUEST,
            "This request names a host that is not this machine. Use the address that \
             `swelkie serve` printed; a name of your own works when it was given: \
             `swelkie serve --listen NAME:PORT`.",
        ),
        Refusal::Key => (
            StatusCode::FORBIDDEN,
            "This page is for whoever started it. Open the address that `swelkie serve` \
             printed in its terminal, the one that ends with ?token=…; each start has a new one.",
        ),
    };
    let mut answer: Answer = Problem(status, text.to_owned()).into();
    if refusal == Refusal::Method {
        let allowed = HeaderValue::from_static("GET, HEAD");
        answer.headers_mut().insert(header::ALLOW, allowed);
    }
    answer
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::TcpStream;

    use super::*;

    #[test]
    fn a_connection_that_asks_nothing_is_closed() {
        let free = "0".parse().expect("a port");
        let server = Server::bind("nowhere".into(), &free).expect("it listens");
        let mut client = TcpStream::connect(server.listening.address).expect("connected");
        let (stream, _) = server.listener.accept().expect("accepted");
        stream.set_nonblocking(true).expect("set");
        let shared = Arc::new(ServerState {
            listening: server.listening,
            key: server.key,
            note: Mutex::default(),
            handler: Arc::new(server.handler),
        });
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let stream = tokio::net::TcpStream::from_std(stream).expect("a stream");
            converse(stream, shared, Duration::from_millis(50)).await;
        });
        let mut said = Vec::new();
        client.read_to_end(&mut said).expect("the end");
        assert!(PATIENCE <= Duration::from_secs(10));
    }
}
