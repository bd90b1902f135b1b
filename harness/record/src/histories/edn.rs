//! EDN, in which Jepsen writes histories, turned into JSON.
//!
//! Keywords, symbols and characters become strings, sets and lists arrays, keys of maps
//! strings; tags go.

use std::fmt;

/// Deeper than that nothing is read.
const DEPTH: usize = 100;

/// Why a text is no EDN.
#[derive(Debug, PartialEq, Eq)]
pub enum Error {
    /// It ends before its form does.
    Open,
    /// What stands where something else was expected.
    Wrong(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Error::Open => f.write_str("the history ends in the middle of an event"),
            Error::Wrong(text) => write!(f, "this EDN cannot be read: {text}"),
        }
    }
}

/// Whether an event is written in EDN rather than in JSON.
pub fn is_edn(text: &str) -> bool {
    let [b'{', inside @ ..] = text.as_bytes() else {
        return true;
    };
    !matches!(inside.trim_ascii_start(), [b'"' | b'}', ..])
}

/// Appends one form as JSON.
pub fn to_json(text: &str, json: &mut String) -> Result<(), Error> {
    let mut reader = EdnParser { rest: text };
    reader.form(json, 0)?;
    match reader.next() {
        None => Ok(()),
        Some(other) => Err(Error::Wrong(format!("there is `{other}` behind the event"))),
    }
}

struct EdnParser<'a> {
    rest: &'a str,
}

impl EdnParser<'_> {
    /// The next character that means something; it stays.
    fn next(&mut self) -> Option<char> {
        self.rest = (self.rest).trim_start_matches(|c: char| c.is_whitespace() || c == ',');
        self.rest.chars().next()
    }

    fn skip(&mut self, bytes: usize) {
        self.rest = &self.rest[bytes..];
    }

    fn form(&mut self, json: &mut String, depth: usize) -> Result<(), Error> {
        if depth > DEPTH {
            return Err(Error::Wrong(format!(
                "it is nested deeper than {DEPTH} levels"
            )));
        }
        match self.next().ok_or(Error::Open)? {
            '{' => {
                self.skip(1);
                self.map(json, depth)
            }
            '[' => self.list(1, ']', json, depth),
            '(' => self.list(1, ')', json, depth),
            '"' => self.string(json),
            '#' if self.rest.starts_with("#{") => self.list(2, '}', json, depth),
            '#' => {
                self.word();
                self.form(json, depth + 1)
            }
            other @ ('}' | ']' | ')') => Err(Error::Wrong(format!("`{other}` closes nothing"))),
            _ => {
                let word = self.word();
                atom(word, json);
                Ok(())
            }
        }
    }

    fn list(
        &mut self,
        open: usize,
        close: char,
        json: &mut String,
        depth: usize,
    ) -> Result<(), Error> {
        self.skip(open);
        json.push('[');
        while self.next().ok_or(Error::Open)? != close {
            if !json.ends_with('[') {
                json.push(',');
            }
            self.form(json, depth + 1)?;
        }
        self.skip(1);
        json.push(']');
        Ok(())
    }

    fn map(&mut self, json: &mut String, depth: usize) -> Result<(), Error> {
        json.push('{');
        while self.next().ok_or(Error::Open)? != '}' {
            if !json.ends_with('{') {
                json.push(',');
            }
            let mut key = String::new();
            self.form(&mut key, depth + 1)?;
            match key.starts_with('"') {
                true => json.push_str(&key),
                false => json.push_str(&serde_json::Value::from(key).to_string()),
            }
            json.push(':');
            self.form(json, depth + 1)?;
        }
        self.skip(1);
        json.push('}');
        Ok(())
    }

    /// Its escapes are JSON's; line breaks may stand in it as they are.
    fn string(&mut self, json: &mut String) -> Result<(), Error> {
        let mut escaped = false;
        for (at, c) in self.rest.char_indices().skip(1) {
            if c == '"' && !escaped {
                json.push_str(&self.rest[..at].replace('\n', "\\n").replace('\t', "\\t"));
                json.push('"');
                self.skip(at + 1);
                return Ok(());
            }
            escaped = c == '\\' && !escaped;
        }
        Err(Error::Open)
    }

    /// Up to what ends a word.
    fn word(&mut self) -> &str {
        let ends = |c: char| c.is_whitespace() || ",;\"{}[]()".contains(c);
        let end = self.rest[1..]
            .find(ends)
            .map_or(self.rest.len(), |end| end + 1);
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        word
    }
}

fn atom(word: &str, json: &mut String) {
    let number = word.trim_end_matches(['N', 'M']).trim_start_matches('+');
    if matches!(word, "true" | "false") {
        json.push_str(word);
    } else if word == "nil" {
        json.push_str("null");
    } else if word.starts_with(|c: char| c.is_ascii_digit() || "+-".contains(c))
        && serde_json::from_str::<serde_json::Number>(number).is_ok()
    {
        json.push_str(number);
    } else {
        let name = word.strip_prefix([':', '\\']).unwrap_or(word);
        json.push_str(&serde_json::Value::from(name).to_string());
    }
}
