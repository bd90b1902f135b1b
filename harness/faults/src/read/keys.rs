//! Reports keys of a schedule that are misspelled or not valid for their kind of fault, and
//! suggests the right ones.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;
use swelkie_protocol::diagnostic::{Diagnostic, Source};
use swelkie_protocol::text::alternatives;

use crate::diagnostics::error_at;
use crate::format::{Document, Spanned};
use crate::kinds::FaultKind;

/// Adds a suggestion if `error` points at a common alternative name for an expected key.
pub(super) fn suggest_synonym(error: Diagnostic, source: &Source) -> Diagnostic {
    let Some(written) = error.span().and_then(|span| source.text().get(span)) else {
        return error;
    };

    // The command line has a separate `--latency-dist`, as in Maelstrom. A schedule writes the
    // distribution and its parameters in the value of `latency`.
    if matches!(written, "latency-dist" | "latency-sd" | "latency-alpha") {
        return error
            .with_help(r#"write latency = "100ms exponential", or "100ms normal sd=20ms""#);
    }

    let Some(key) = synonym(written) else {
        return error;
    };
    // Suggest the key only if the enclosing table accepts it. The list of valid keys is available
    // only in the text of serde's error.
    let quoted = format!("`{key}`");
    if error.label().is_some_and(|label| label.contains(&quoted)) {
        error.with_help(format!("did you mean {quoted}?"))
    } else {
        error
    }
}

/// Returns the key that the author probably meant by the unknown key `written`.
///
/// `written` may be a valid key of another table. For example, only a fault has `count`, so in a
/// trigger it stands for `times`. The caller checks that the suggestion is valid in the enclosing
/// table.
fn synonym(written: &str) -> Option<&'static str> {
    let key = match written {
        "duration" | "lasts" | "length" => "for",
        "start" | "time" | "when" | "begin" | "after" => "at",
        "end" | "stop" => "until",
        "node" | "nodes" | "target" | "on" => "targets",
        "period" | "repeat" => "every",
        "type" | "fault" | "f" | "action" => "kind",
        "rate" | "chance" | "p" | "loss" | "duplicate" | "reorder" => "probability",
        "src" | "source" => "from",
        "dest" | "destination" | "dst" => "to",
        "by" | "amount" | "slow" | "latency" => "delay",
        "faults" => "kinds",
        "nemesis" => "random",
        "partitions" | "components" => "sides",
        "files" | "glob" | "path" => "file",
        "position" => "offset",
        "permanent" => "forever",
        "filter" | "matches" | "matching" => "match",
        "received" | "receive" | "recv" => "delivered",
        "stderr" => "log",
        "trigger" => "on",
        "count" | "repeats" | "repetitions" => "times",
        "limit" => "count",
        _ => return None,
    };
    Some(key)
}

/// The keys that each `[[fault]]` table contains, with their locations.
#[derive(Deserialize)]
struct FaultKeys {
    #[serde(default)]
    fault: Vec<BTreeMap<Spanned<String>, IgnoredAny>>,
}

/// Rejects the keys of a file's faults that are valid only for other kinds of fault.
pub(super) fn check_file(document: &Document, source: &Source) -> Result<(), Diagnostic> {
    // Parse the file again, because a `Document` has the locations of values, but not those of
    // keys.
    let keys: FaultKeys = source.parse_toml()?;
    for (table, keys) in document.fault.iter().zip(&keys.fault) {
        for key in keys.keys() {
            check_key(key, *table.kind.get_ref())?;
        }
    }
    Ok(())
}

/// Like [`check_file`], for a document that was built in code.
pub(super) fn check_value(document: &Document) -> Result<(), Diagnostic> {
    for table in &document.fault {
        // Serialize the table to find out which keys are set.
        let serialized = toml::Table::try_from(table)
            .map_err(|error| Diagnostic::error(format!("invalid fault: {error}")))?;
        for (key, _) in serialized {
            check_key(&key.into(), *table.kind.get_ref())?;
        }
    }
    Ok(())
}

fn check_key(key: &Spanned<String>, kind: FaultKind) -> Result<(), Diagnostic> {
    let name = key.get_ref().as_str();
    if kind.accepts_key(name) {
        return Ok(());
    }

    let valid_for = FaultKind::ALL
        .into_iter()
        .filter(|other| other.accepts_key(name))
        .map(FaultKind::name);
    Err(
        error_at(key.span(), format!("a `{kind}` fault has no key `{name}`"))
            .with_label(format!("valid for {}", alternatives(valid_for, "`")))
            .with_suggestion(misplaced_key_help(name, kind).map(str::to_owned)),
    )
}

/// Returns advice for the common mistakes of using `key` with a `kind` that does not accept it.
fn misplaced_key_help(key: &str, kind: FaultKind) -> Option<&'static str> {
    match (kind, key) {
        (FaultKind::Partition, "from" | "to") => {
            Some(r#"use kind = "one-way" for one direction, or `between` for both"#)
        }
        (FaultKind::OneWay, "targets" | "between" | "sides") => Some("use `from`, `to` or both"),
        (_, "match") => Some("use on = { sent = { … } } to start the fault on a message"),
        (_, "skip") => Some("use `skip` inside `on`"),
        (_, "count") => Some("to repeat the fault, use `times` beside `every`, or inside `on`"),
        (FaultKind::Restart, "for" | "until") => {
            Some(r#"a restart is instantaneous; use kind = "kill" to keep nodes down"#)
        }
        (FaultKind::Reset, "for" | "until") => {
            Some("a reset is instantaneous; use `every` to repeat it")
        }
        _ => None,
    }
}
