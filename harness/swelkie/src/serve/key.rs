//! The key to the page. Every user of this machine can reach a port on loopback; only who
//! has seen the address may read.
//!
//! ```text
//!   GET /?token=…   ─► the token becomes a cookie, and leaves the address bar
//!   Cookie: …       ─► in
//!   neither         ─► 403
//! ```
//!
//! The token stands in the address on stdout, and in no link, log or command line.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};

/// A secret of this server.
pub struct AccessKey {
    /// Browsers send a cookie to every port of a host: each server has a name of its own.
    cookie: String,
    token: String,
}

/// Without the secret.
impl fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Key").finish_non_exhaustive()
    }
}

impl AccessKey {
    /// Draws a key for the server of this port.
    ///
    /// # Errors
    /// If the system has no random bytes.
    pub fn draw(port: u16) -> io::Result<AccessKey> {
        let mut bytes = [0; 24];
        File::open("/dev/urandom")?.read_exact(&mut bytes)?;
        Ok(AccessKey {
            cookie: format!("swelkie-{port}"),
            token: bytes.map(|byte| format!("{byte:02x}")).concat(),
        })
    }

    /// What the address ends with.
    #[must_use]
    pub fn query(&self) -> String {
        format!("?token={}", self.token)
    }

    /// The header that leaves the token with a browser, for this host and no script.
    #[must_use]
    pub fn set_cookie(&self) -> String {
        let AccessKey { cookie, token } = self;
        format!("{cookie}={token}; Path=/; HttpOnly; SameSite=Strict")
    }

    /// Whether a token is ours. How long that takes does not tell how much of it is right.
    #[must_use]
    pub fn fits(&self, token: &str) -> bool {
        let pairs = self.token.bytes().zip(token.bytes());
        let different = pairs.fold(0, |different, (ours, theirs)| different | (ours ^ theirs));
        self.token.len() == token.len() && std::hint::black_box(different) == 0
    }

    /// Whether one of the cookies in a header `Cookie` is ours.
    #[must_use]
    pub fn is_among(&self, cookies: &str) -> bool {
        let mut pairs = cookies.split(';').filter_map(|pair| pair.split_once('='));
        pairs.any(|(name, token)| name.trim() == self.cookie && self.fits(token.trim()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_token_under_the_name_of_the_port_is_let_in() {
        let key = AccessKey::draw(4000).expect("drawn");
        let token = key.token.clone();
        assert!(key.is_among(&format!("a=b; swelkie-4000={token}; c=")));
        for cookies in [
            String::new(),
            token.clone(),
            format!("swelkie-4001={token}"),
            format!("swelkie-4000={}", &token[1..]),
            format!("swelkie-4000={token}0"),
            "swelkie-4000=".to_owned(),
        ] {
            assert!(!key.is_among(&cookies), "{cookies}");
        }
        assert!(!AccessKey::draw(4000).expect("drawn").fits(&token));
        assert!(!format!("{key:?}").contains(&token));
    }
}
