//! A schedule that has been validated, but not yet resolved against a cluster.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use swelkie_protocol::diagnostic::{Diagnostic, Source};

use crate::entries::Entries;
use crate::format::Document;
use crate::read;

/// A fault schedule, as it was written.
///
/// Its keys, units and kinds are valid. Its names of nodes and its random choices are resolved when
/// a run starts.
///
/// [`parse`] reads a schedule from the text of a file. The default has no faults.
///
/// Two schedules are equal if they have the same keys and values, regardless of comments and
/// layout. A schedule serializes as a map with the structure of a schedule file, in any
/// self-describing format, and is validated when it is deserialized.
#[derive(Clone, Debug, Default)]
pub struct ScheduleSpec {
    /// The file that diagnostics point into. `None` if the schedule was not read from a file.
    source: Option<Source>,
    document: Document,
    entries: Entries,
}

impl ScheduleSpec {
    /// Validates a schedule that was built in code.
    ///
    /// ```
    /// use std::time::Duration;
    /// use swelkie_faults::format::{Document, FaultTable, Pattern, Selection, TriggerTable};
    /// use swelkie_faults::{FaultKind, ScheduleSpec, parse};
    /// use swelkie_protocol::units::HumanDuration;
    ///
    /// let vote = TriggerTable {
    ///     sent: Some(Pattern::of_type("vote")),
    ///     ..TriggerTable::default()
    /// };
    /// let sender = Selection::targets(["sender"]);
    /// let kill = FaultTable {
    ///     on: Some(vote.into()),
    ///     duration: Some(HumanDuration(Duration::from_secs(1)).into()),
    ///     ..FaultTable::new(FaultKind::Kill, Duration::from_secs(2), sender)
    /// };
    /// let schedule = ScheduleSpec::new(Document {
    ///     fault: vec![kill],
    ///     ..Document::default()
    /// })?;
    ///
    /// let text = r#"
    ///     [[fault]]
    ///     kind = "kill"
    ///     at = "2s"
    ///     on = { sent = { type = "vote" } }
    ///     for = "1s"
    ///     targets = ["sender"]
    /// "#;
    /// assert_eq!(schedule, parse("faults.toml", text)?);
    /// # Ok::<(), swelkie_protocol::diagnostic::Diagnostic>(())
    /// ```
    ///
    /// # Errors
    /// Returns an error, without a location, if [`parse`] would reject the equivalent file.
    #[doc(hidden)]
    pub fn new(document: Document) -> Result<ScheduleSpec, Diagnostic> {
        let entries = read::validate_value(&document)?;
        Ok(ScheduleSpec {
            source: None,
            document,
            entries,
        })
    }

    /// Returns the highest `at` of the faults that are not optional, or zero if there are none.
    #[must_use]
    #[doc(hidden)]
    pub fn last_start(&self) -> std::time::Duration {
        let starts = self
            .entries()
            .faults
            .iter()
            .filter(|entry| !entry.optional)
            .map(|entry| *entry.at.get_ref());
        let random = self.entries.random.as_ref().map(|random| random.at);
        starts.chain(random).max().unwrap_or_default()
    }

    /// Returns the tables of the schedule.
    #[must_use]
    #[doc(hidden)]
    pub fn document(&self) -> &Document {
        &self.document
    }

    /// Returns the schedule as TOML. For a schedule from a file, this is the text of that file.
    #[must_use]
    pub fn text(&self) -> Cow<'_, str> {
        match &self.source {
            Some(source) => source.text().into(),
            None => self.document.to_toml().into(),
        }
    }

    /// Returns `true` if the schedule specifies no faults, operations, latency or other network
    /// conditions.
    #[must_use]
    #[doc(hidden)]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns `true` if there are random choices, so that the plan may depend on the seed.
    #[must_use]
    #[doc(hidden)]
    pub fn is_random(&self) -> bool {
        self.entries.is_random()
    }

    pub(crate) fn entries(&self) -> &Entries {
        &self.entries
    }

    /// Attaches the schedule's file, if there is one, to a diagnostic that has a span.
    pub(crate) fn locate(&self, diagnostic: Diagnostic) -> Diagnostic {
        match &self.source {
            Some(source) if diagnostic.span().is_some() => diagnostic.with_source(source),
            _ => diagnostic,
        }
    }
}

/// Parses a schedule file. `name` identifies the file in diagnostics.
///
/// # Errors
/// Returns the first error that can be detected without knowing the nodes.
pub fn parse(name: &str, text: &str) -> Result<ScheduleSpec, Diagnostic> {
    let source = Source::new(name, text);
    let document = read::parse_document(&source)?;
    let entries =
        read::validate_file(&document, &source).map_err(|error| error.with_source(&source))?;
    Ok(ScheduleSpec {
        source: Some(source),
        document,
        entries,
    })
}

impl PartialEq for ScheduleSpec {
    fn eq(&self, other: &ScheduleSpec) -> bool {
        self.document == other.document
    }
}

impl Serialize for ScheduleSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Convert to a TOML table first, because that omits unset keys. Other formats would write
        // them as nulls.
        let table = toml::Table::try_from(&self.document).map_err(ser::Error::custom)?;
        table.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ScheduleSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Go through TOML text, because the fields of a document record their locations, which only
        // the TOML parser provides.
        let text = toml::Table::deserialize(deserializer)?.to_string();
        let document = toml::from_str(&text).map_err(|error| de::Error::custom(error.message()))?;
        ScheduleSpec::new(document).map_err(|error| de::Error::custom(error.to_line()))
    }
}
