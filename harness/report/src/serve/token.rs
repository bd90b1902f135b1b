//! Token authentication. Every user of this machine can reach a loopback port, so only a client
//! that knows the printed URL may read.
//!
//! ```text
//!   GET /?token=…   ─► sets a cookie and redirects, so the token leaves the address bar
//!   Cookie: …       ─► allowed
//!   neither         ─► 403
//! ```
//!
//! The token appears in the URL on stdout, and in no link, log or command line.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use hyper::header::{self, HeaderValue};
use hyper::{HeaderMap, StatusCode};
use subtle::ConstantTimeEq as _;
use tempfile::TempPath;

use super::response::{self, HTML, Response, set_header};

/// The number of random bytes in a token.
const TOKEN_BYTES: usize = 24;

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
        // The cookies of other servers on this host arrive too, and need not be ASCII.
        let prefix = format!("{}=", self.cookie_name);
        headers
            .get_all(header::COOKIE)
            .iter()
            .flat_map(|cookies| cookies.as_bytes().split(|&byte| byte == b';'))
            .filter_map(|cookie| cookie.trim_ascii().strip_prefix(prefix.as_bytes()))
            .any(|token| self.is_valid(token))
    }

    /// Stores the token in a cookie and sends the browser to the start page.
    pub(super) fn log_in(&self, headers: &HeaderMap) -> Response {
        // Dropping the path deletes the file.
        *self.url_file.lock().unwrap_or_else(PoisonError::into_inner) = None;

        let cookie = format!(
            "{}={}; HttpOnly; SameSite=Strict; Path=/",
            self.cookie_name, self.token
        );
        let cookie = HeaderValue::try_from(cookie).expect("the cookie is ASCII");
        let mut response = response::text(HTML, "");
        response.headers_mut().insert(header::SET_COOKIE, cookie);

        // If the user followed a link from another site, use a page refresh instead of a redirect.
        // A browser would withhold the strict cookie across a redirect, but a refresh counts as a
        // new navigation from this origin.
        if headers
            .get("sec-fetch-site")
            .is_some_and(|site| site == "cross-site")
        {
            set_header(&mut response, header::REFRESH, "0; url=/");
        } else {
            *response.status_mut() = StatusCode::FOUND;
            set_header(&mut response, header::LOCATION, "/");
        }
        response
    }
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
