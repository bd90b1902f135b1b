//! Token authentication. Every user of this machine can reach a loopback port, so only a client
//! that knows the printed URL may read.
//!
//! ```text
//!   GET /?token=…   ─► sets a cookie and redirects, so the token leaves the address bar
//!   Cookie: …       ─► allowed
//!   neither         ─► 403, whose script notes the address for the next login
//! ```
//!
//! The token appears in the URL on stdout, and in no link, log or command line.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::{HeaderMap, StatusCode};
use percent_encoding::percent_decode;
use subtle::ConstantTimeEq as _;
use tempfile::TempPath;

use super::path::StorePath;
use super::response::{self, HTML, Response};

/// The number of random bytes in a token.
const TOKEN_BYTES: usize = 24;

/// The cookie in which `serve.js` notes the URL of a page that was refused.
const WANTED_COOKIE: &str = "swelkie-wanted";

/// The secret token of one server.
pub(crate) struct Authenticator {
    /// The name of the cookie. It includes the port, because browsers send a cookie to every port
    /// of a host.
    cookie_name: String,
    token: String,
    /// A file that contains the token, until the first login.
    url_file: Mutex<Option<TempPath>>,
}

/// Omits the token.
impl fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Authenticator").finish_non_exhaustive()
    }
}

impl Authenticator {
    /// Generates a random token for the server on `port`.
    pub(super) fn new(port: u16) -> Result<Authenticator, getrandom::Error> {
        let mut bytes = [0; TOKEN_BYTES];
        getrandom::fill(&mut bytes)?;
        Ok(Authenticator {
            cookie_name: format!("swelkie-{port}"),
            token: bytes.map(|byte| format!("{byte:02x}")).concat(),
            url_file: Mutex::default(),
        })
    }

    /// Sets a file to delete at the first login.
    pub(crate) fn delete_at_login(self, url_file: Option<TempPath>) -> Authenticator {
        Authenticator {
            url_file: Mutex::new(url_file),
            ..self
        }
    }

    /// Returns the query string that logs a browser in.
    pub(super) fn query(&self) -> String {
        format!("?token={}", self.token)
    }

    /// Returns `true` if `token` is this server's. The time taken does not reveal a matching prefix.
    pub(super) fn is_valid(&self, token: &[u8]) -> bool {
        self.token.as_bytes().ct_eq(token).into()
    }

    /// Returns `true` if the request has the cookie that [`Authenticator::log_in`] sets.
    pub(super) fn has_cookie(&self, headers: &HeaderMap) -> bool {
        cookies(headers, &self.cookie_name).any(|token| self.is_valid(token))
    }

    /// Stores the token in a cookie, and sends the browser to the page that the user wants.
    pub(super) fn log_in(&self, request: &Parts) -> Response {
        // Dropping the path deletes the file.
        *self.url_file.lock().unwrap_or_else(PoisonError::into_inner) = None;

        // The cookie is `Lax`, because a sandboxed report counts as another site. A browser would
        // withhold a `Strict` cookie when the report is reloaded, or one of its links is followed.
        // `Lax` lets another site open a page in a window, but not read it, embed it or fetch it.
        let login = format!(
            "{}={}; HttpOnly; SameSite=Lax; Path=/",
            self.cookie_name, self.token
        );
        let forget_wanted = format!("{WANTED_COOKIE}=; Max-Age=0; Path=/");
        let location = requested_page(request)
            .or_else(|| refused_page(&request.headers))
            .unwrap_or(HeaderValue::from_static("/"));

        let mut response = response::text(HTML, "");
        *response.status_mut() = StatusCode::FOUND;
        let headers = response.headers_mut();
        headers.insert(header::LOCATION, location);
        for cookie in [login, forget_wanted] {
            let cookie = HeaderValue::try_from(cookie).expect("the cookie is ASCII");
            headers.append(header::SET_COOKIE, cookie);
        }
        response
    }
}

/// Returns the values of the cookies called `name`.
fn cookies<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    // The cookies of other servers on this host arrive too, and need not be ASCII.
    headers
        .get_all(header::COOKIE)
        .iter()
        .flat_map(|cookies| cookies.as_bytes().split(|&byte| byte == b';'))
        .filter_map(move |cookie| {
            let rest = cookie.trim_ascii().strip_prefix(name.as_bytes())?;
            rest.strip_prefix(b"=")
        })
}

/// Returns the address of a login request without its token, if it names a path in the store.
fn requested_page(request: &Parts) -> Option<HeaderValue> {
    let path = request.uri.path();
    // Check the path, because a browser would read `//name` as the address of another host.
    StorePath::parse(path)?;

    let query = request.uri.query().unwrap_or_default();
    let others = form_urlencoded::parse(query.as_bytes()).filter(|(key, _)| key != "token");
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(others)
        .finish();
    let separator = if query.is_empty() { "" } else { "?" };
    HeaderValue::try_from(format!("{path}{separator}{query}")).ok()
}

/// Returns the URL of the page that this browser was last refused, if it is on this server. Any
/// server on the same host can have set the cookie.
fn refused_page(headers: &HeaderMap) -> Option<HeaderValue> {
    let root = format!("http://{}/", headers.get(header::HOST)?.to_str().ok()?);
    let encoded = cookies(headers, WANTED_COOKIE).next()?;
    let url = percent_decode(encoded).decode_utf8().ok()?;
    if !url.starts_with(&root) {
        return None;
    }
    HeaderValue::from_str(&url).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookie_needs_the_exact_token_and_port() {
        let authenticator = Authenticator::new(4000).unwrap();
        let token = &authenticator.token;
        let accepts = |cookies: &str| {
            let cookies = HeaderValue::from_bytes(cookies.as_bytes()).unwrap();
            let headers = HeaderMap::from_iter([(header::COOKIE, cookies)]);
            authenticator.has_cookie(&headers)
        };
        assert!(accepts(&format!("a=é; swelkie-4000={token}; c=")));
        for cookies in [
            String::new(),
            token.clone(),
            format!("swelkie-4001={token}"),
            format!("other-swelkie-4000={token}"),
            format!("swelkie-4000={}", &token[1..]),
            format!("swelkie-4000={token}0"),
            "swelkie-4000=".to_owned(),
        ] {
            assert!(!accepts(&cookies), "{cookies}");
        }
        assert!(!Authenticator::new(4000).unwrap().is_valid(token.as_bytes()));
        assert!(!format!("{authenticator:?}").contains(token));
    }
}
