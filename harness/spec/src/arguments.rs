//! Writes a specification as the arguments of `swelkie test`.

use std::ffi::{OsStr, OsString};

use crate::options::{Key, RunSpec};
use crate::syntax::{Form, Shorthand, Written};

#[doc(hidden)]
impl RunSpec {
    /// Returns the unquoted arguments of `swelkie test` that set the options of this specification.
    ///
    /// A switch that is `false` and an empty list have no flag, so they are omitted. A schedule in
    /// memory becomes `--faults -`, and must be supplied on standard input.
    #[must_use]
    pub fn to_arguments(&self) -> Vec<OsString> {
        let mut arguments = Vec::new();
        for &key in Key::ALL {
            if !matches!(key, Key::Seed | Key::Args) {
                self.push_flag(key, &mut arguments);
            }
        }
        // The seed is the last flag, where it is easy to change.
        self.push_flag(Key::Seed, &mut arguments);

        if !self.args().is_empty() {
            arguments.push("--".into());
            arguments.extend_from_slice(self.args());
        }
        arguments
    }

    /// Appends the flag of `key` with its value. Appends nothing if the option is not set.
    fn push_flag(&self, key: Key, arguments: &mut Vec<OsString>) {
        let flag = match key {
            Key::Workload => OsString::from("-w"),
            key => OsString::from(key.to_string()),
        };
        let written = self.write_option(key).unwrap_or_default();
        if let [Written::Boolean(is_on)] = written[..] {
            if is_on {
                arguments.push(flag);
            }
            return;
        }

        // A list is written as one comma-separated value if its form allows, or else as one flag
        // per element.
        let mut values: Vec<OsString> = written.into_iter().map(Written::into_argument).collect();
        if key.form() == Form::List(Shorthand::Commas) && !values.is_empty() {
            values = vec![values.join(OsStr::new(","))];
        }
        for value in values {
            // As a separate word, a value with a leading dash would be taken for a flag.
            if value.as_encoded_bytes().starts_with(b"-") {
                arguments.push([flag.clone(), value].join(OsStr::new("=")));
            } else {
                arguments.extend([flag.clone(), value]);
            }
        }
    }
}
