//! When two messages say the same, in whatever protocol nodes speak.
//!
//! They do if their members are the same, in any order, but for `msg_id`, which numbers
//! requests. What answers a request is a copy of nothing: all acknowledgements are alike.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use swelkie_protocol::Header;

/// A number that is the same for bodies that say the same; none for answers and errors.
#[must_use]
pub fn likeness(body: &[u8]) -> Option<u64> {
    let header: Header = serde_json::from_str(std::str::from_utf8(body).ok()?).ok()?;
    if header.in_reply_to.is_some() || header.kind == "error" {
        return None;
    }
    let said = members(body).filter(|member| !member.starts_with(b"\"msg_id\""));
    let hashes = said.map(|member| {
        let mut hasher = DefaultHasher::new();
        member.hash(&mut hasher);
        hasher.finish()
    });
    Some(hashes.fold(0, u64::wrapping_add))
}

/// The members of an object as they are written: `"key":value`.
pub fn members(object: &[u8]) -> impl Iterator<Item = &[u8]> {
    let (mut depth, mut quoted, mut escaped) = (0_u32, false, false);
    let inside = object.get(1..object.len() - 1).unwrap_or_default();
    let parts = inside.split(move |&byte| {
        if quoted {
            quoted = escaped || byte != b'"';
            escaped = !escaped && byte == b'\\';
            return false;
        }
        match byte {
            b'"' => quoted = true,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        byte == b',' && depth == 0
    });
    parts.map(<[u8]>::trim_ascii)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alike(one: &str, other: &str) -> bool {
        likeness(one.as_bytes()) == likeness(other.as_bytes())
    }

    #[test]
    fn the_order_of_members_and_the_number_of_the_request_make_no_difference() {
        let told = r#"{"type":"tell","message":3,"to":["n1","n2"]}"#;
        assert!(alike(
            told,
            r#"{"msg_id":7, "to":["n1","n2"],"message":3 ,"type":"tell"}"#
        ));
        for other in [
            r#"{"type":"tell","message":4,"to":["n1","n2"]}"#,
            r#"{"type":"tell","message":3,"to":["n2","n1"]}"#,
            r#"{"type":"tell","message":3,"to":["n1","n2"],"hops":1}"#,
        ] {
            assert!(!alike(told, other), "{other}");
        }
    }

    #[test]
    fn answers_and_errors_are_copies_of_nothing() {
        for body in [
            r#"{"type":"tell_ok","in_reply_to":4}"#,
            r#"{"type":"error","code":11,"text":"not now"}"#,
        ] {
            assert_eq!(likeness(body.as_bytes()), None, "{body}");
        }
        assert!(likeness(br#"{"type":"tell","in_reply_to":null}"#).is_some());
    }

    #[test]
    fn what_stands_in_quotes_and_brackets_ends_no_member() {
        let body = br#"{"a":"x,\"},{\\","b":{"c":[1,2],"d":3}, "e":4}"#;
        let expected: [&[u8]; 3] = [
            br#""a":"x,\"},{\\""#,
            br#""b":{"c":[1,2],"d":3}"#,
            br#""e":4"#,
        ];
        assert!(members(body).eq(expected));
    }
}
