//! A read-only local web server for a store: its runs, their reports and files, and the progress
//! of unfinished runs.
//!
//! ```text
//!   request ─► host check ─► token check ─► routes ─┬► pages
//!                                                   └► files
//! ```
//!
//! Requests are untrusted, because any page in the same browser and any user of the machine can
//! send them. The `host` and `token` checks reject those. The files are untrusted too, because
//! nodes write into the store: `pages` escapes everything it shows, `files` follows no symlinks,
//! and `response` sandboxes raw files.

mod files;
mod host;
mod index;
mod listen;
mod pages;
mod path;
mod response;
mod routes;
pub(crate) mod saved;
mod token;

use std::convert::Infallible;
use std::io;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request};
use hyper_util::rt::{TokioIo, TokioTimer};
use tempfile::TempPath;
use tokio::task::spawn_blocking;

use response::{HttpError, Response};
use routes::Store;
use token::Authenticator;

pub use listen::{Listen, Listening, ParseListenError};
pub use saved::{newest_page, page_in, printed_in};

/// The maximum number of threads that read files.
const READER_THREADS: usize = 16;
/// The time limit for receiving the headers of a request. Responses have no time limit.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// The wait after a connection could not be accepted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// An error from [`Server::bind`].
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address is unavailable.
    #[error("cannot listen on {address}: {error}{}", listen::advice(.error))]
    Listen {
        /// The requested address.
        address: Listen,
        /// The operating system's error.
        error: io::Error,
    },
    /// The operating system provides no random bytes.
    #[error("cannot generate an access token: {0}")]
    Token(getrandom::Error),
}

/// A server that is bound to its address but does not respond until [`Server::run`].
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    listening: Listening,
    authenticator: Authenticator,
    store: PathBuf,
}

impl Server {
    /// Binds to an address and generates the access token. The store need not exist yet.
    ///
    /// # Errors
    /// Returns [`BindError`] if either step fails.
    pub fn bind(store: PathBuf, listen: &Listen) -> Result<Server, BindError> {
        let (listener, listening) = listen.bind().map_err(|error| BindError::Listen {
            address: listen.clone(),
            error,
        })?;
        let authenticator =
            Authenticator::new(listening.address.port()).map_err(BindError::Token)?;
        Ok(Server {
            listener,
            listening,
            authenticator,
            store,
        })
    }

    /// Returns the bound address.
    #[must_use]
    pub fn listening(&self) -> &Listening {
        &self.listening
    }

    /// Returns the URL of the start page, including the access token.
    #[must_use]
    pub fn url(&self) -> String {
        self.listening.url() + &self.authenticator.query()
    }

    /// Serves requests until the process exits. `url_file` is a file that contains the
    /// [URL](Server::url); it is deleted at the first login.
    ///
    /// # Errors
    /// Returns an error if the runtime or the listener cannot be set up.
    pub fn run(self, url_file: Option<TempPath>) -> io::Result<()> {
        let site = Site {
            listening: self.listening,
            authenticator: self.authenticator.delete_at_login(url_file),
            store: Store::new(self.store),
        };
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .max_blocking_threads(READER_THREADS)
            .build()?
            .block_on(serve(self.listener, Arc::new(site), HEADER_TIMEOUT))
    }
}

/// The state that all connections share.
struct Site {
    listening: Listening,
    authenticator: Authenticator,
    store: Store,
}

impl Site {
    /// Checks a request's access, and answers it. Reads files with blocking calls.
    fn respond(&self, request: &Parts) -> Result<Response, HttpError> {
        if !host::is_addressed_to(&self.listening, request) {
            return Err(HttpError::ForeignHost);
        }

        let token = path::parameter(&request.uri, "token");
        if self.authenticator.is_valid(token.as_bytes()) {
            return Ok(self.authenticator.log_in(request));
        }
        // The style sheet and the script are public, because the page that asks for a login needs them.
        let asset = routes::asset(&request.uri);
        if asset.is_none() && !self.authenticator.has_cookie(&request.headers) {
            return Err(HttpError::MissingToken);
        }

        match request.method {
            // `hyper` omits the body of the response to `HEAD`.
            Method::GET | Method::HEAD => match asset {
                Some(response) => Ok(response),
                None => routes::get(&self.store, &request.uri),
            },
            _ => Err(HttpError::WriteMethod),
        }
    }
}

/// Answers a request on a thread that may block. A failure becomes an error page.
async fn handle(site: Arc<Site>, request: Request<Incoming>) -> Result<Response, Infallible> {
    let (request, _body) = request.into_parts();
    Ok(match spawn_blocking(move || site.respond(&request)).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => error.into_response(),
        Err(panic) => HttpError::Panicked(panic).into_response(),
    })
}

/// Serves `site` over HTTP/1. Uses no web framework, which would lengthen the build for few routes.
async fn serve(listener: TcpListener, site: Arc<Site>, header_timeout: Duration) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = tokio::net::TcpListener::from_std(listener)?;

    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        .header_read_timeout(header_timeout);

    loop {
        match listener.accept().await {
            // An error on a connection concerns only that client, so the result is ignored.
            Ok((stream, _)) => {
                // Disable Nagle's algorithm. A file is sent in a second write after its headers,
                // and that write would otherwise wait for an ACK.
                let _ = stream.set_nodelay(true);
                let site = Arc::clone(&site);
                let service = service_fn(move |request| handle(Arc::clone(&site), request));
                tokio::spawn(http.serve_connection(TokioIo::new(stream), service));
            }
            // The process may be out of file descriptors until another connection closes.
            Err(_) => tokio::time::sleep(ACCEPT_RETRY_DELAY).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn idle_connection_is_closed() {
        let server = Server::bind(PathBuf::new(), &"0".parse().unwrap()).unwrap();
        let site = Arc::new(Site {
            listening: server.listening,
            authenticator: server.authenticator,
            store: Store::new(server.store),
        });
        let listener = server.listener;
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        // Shorter than any default timeout of the server, so only ours can pass the test.
        client
            .set_read_timeout(Some(Duration::from_secs(8)))
            .unwrap();
        tokio::spawn(serve(listener, site, Duration::from_millis(50)));
        let read = tokio::task::spawn_blocking(move || client.read_to_end(&mut Vec::new()));
        read.await
            .unwrap()
            .expect("the server closes the connection");
    }
}
