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
use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse as _, Response};
use axum_extra::extract::cookie::{Cookie, CookieJar, SameSite};
use serde::Deserialize;
use subtle::ConstantTimeEq as _;
use tempfile::TempPath;

use super::response::HttpError;

/// The number of random bytes in a token.
const TOKEN_BYTES: usize = 24;

/// The secret token of one server.
pub(crate) struct Authenticator {
    /// Includes the port, because browsers send a cookie to every port of a host.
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

#[derive(Deserialize)]
struct Login {
    token: String,
}

/// Middleware that handles logins and rejects requests without the token.
pub(super) async fn require(
    State(authenticator): State<Arc<Authenticator>>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    if let Ok(Query(Login { token })) = Query::try_from_uri(request.uri())
        && authenticator.is_valid(&token)
    {
        return Ok(authenticator.log_in(request.headers()));
    }
    if !authenticator.has_cookie(request.headers()) {
        return Err(HttpError::MissingToken);
    }
    Ok(next.run(request).await)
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

    fn is_valid(&self, token: &str) -> bool {
        self.token.as_bytes().ct_eq(token.as_bytes()).into()
    }

    fn has_cookie(&self, headers: &HeaderMap) -> bool {
        CookieJar::from_headers(headers)
            .get(&self.cookie_name)
            .is_some_and(|cookie| self.is_valid(cookie.value()))
    }

    /// Stores the token in a cookie and sends the browser to the start page.
    fn log_in(&self, headers: &HeaderMap) -> Response {
        // Dropping the path deletes the file.
        *self.url_file.lock().unwrap_or_else(PoisonError::into_inner) = None;

        let cookie = Cookie::build((self.cookie_name.clone(), self.token.clone()))
            .path("/")
            .http_only(true)
            .same_site(SameSite::Strict);
        let jar = CookieJar::new().add(cookie);

        // After a link from another site, a browser withholds a strict cookie even across a
        // redirect. A refresh counts as a new navigation from this origin.
        if headers
            .get("sec-fetch-site")
            .is_some_and(|site| site == "cross-site")
        {
            let refresh = [(header::REFRESH, "0; url=/")];
            (jar, refresh, Html("")).into_response()
        } else {
            (StatusCode::FOUND, jar, [(header::LOCATION, "/")]).into_response()
        }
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
            let headers = HeaderMap::from_iter([(header::COOKIE, cookies.parse().unwrap())]);
            authenticator.has_cookie(&headers)
        };
        assert!(accepts(&format!("a=b; swelkie-4000={token}; c=")));
        for cookies in [
            String::new(),
            token.clone(),
            format!("swelkie-4001={token}"),
            format!("swelkie-4000={}", &token[1..]),
            format!("swelkie-4000={token}0"),
            "swelkie-4000=".to_owned(),
        ] {
            assert!(!accepts(&cookies), "{cookies}");
        }
        assert!(!Authenticator::new(4000).unwrap().is_valid(token));
        assert!(!format!("{authenticator:?}").contains(token));
    }
}
