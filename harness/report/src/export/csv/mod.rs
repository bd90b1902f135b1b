//! Any series of a run as a table: CSV (RFC 4180, UTF-8, a line of names first).
//!
//! Times are whole nanoseconds since the start of the run (`…_ns`), durations milliseconds
//! (`…_ms`), what is not known is empty. Values, elements and bodies are JSON text, whole.
//!
//! # Cells that a spreadsheet would calculate
//!
//! A spreadsheet takes a cell that begins with `=`, `+`, `-`, `@`, a tab or a carriage return
//! for a formula, and nodes write what they like into types, destinations and errors. Such a
//! cell of text gets an apostrophe in front, the spreadsheets' own mark of text, unless it is
//! a number; our own numbers are never touched. Whoever needs such text to the letter takes
//! the run's own files.

mod spread;
mod tables;

use std::borrow::Cow;
use std::io::{self, Write};

use super::ExportSource;

/// A table that can be had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Series {
    /// What clients did, an operation a row.
    Operations,
    /// Every message and copy, a row each.
    Messages,
    /// The faults as they happened.
    Faults,
    /// Everything that was measured.
    Figures,
    /// What each link carried.
    Links,
    /// When each element came to each life of each node, and how.
    Propagation,
    /// How far each element got.
    Elements,
}

impl Series {
    /// All of them.
    pub const ALL: [Series; 7] = [
        Series::Operations,
        Series::Messages,
        Series::Faults,
        Series::Figures,
        Series::Links,
        Series::Propagation,
        Series::Elements,
    ];

    /// Its name, a word.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Series::Operations => "operations",
            Series::Messages => "messages",
            Series::Faults => "faults",
            Series::Figures => "figures",
            Series::Links => "links",
            Series::Propagation => "propagation",
            Series::Elements => "elements",
        }
    }

    /// What is in it, in few words.
    #[must_use]
    pub fn about(self) -> &'static str {
        match self {
            Series::Operations => "what clients did: a row per operation",
            Series::Messages => "every message and every copy, with its fate and its body",
            Series::Faults => "the faults as they happened",
            Series::Figures => "everything that was measured: a figure a row",
            Series::Links => "what each link carried",
            Series::Propagation => {
                "when each element came to each life of each node, and by which path"
            }
            Series::Elements => "each element: when it was added, how many nodes it reached",
        }
    }

    /// Whether there is nothing to tell without recorded messages.
    #[must_use]
    pub fn needs_messages(self) -> bool {
        matches!(self, Series::Messages | Series::Propagation)
    }
}

/// Writes a table. Gives what the reader should know.
///
/// # Errors
/// What reading and writing give.
pub fn write(
    source: &ExportSource,
    series: Series,
    out: &mut dyn Write,
) -> io::Result<Vec<String>> {
    let mut table = CsvTable::new(out);
    let mut notes = Vec::new();
    match series {
        Series::Operations => tables::operations(source, &mut table)?,
        Series::Messages => tables::messages(source, &mut table)?,
        Series::Faults => tables::faults(source, &mut table)?,
        Series::Figures => tables::figures(source, &mut table)?,
        Series::Links => tables::links(source, &mut table)?,
        Series::Propagation => notes = spread::propagation(source, &mut table)?,
        Series::Elements => notes = spread::elements(source, &mut table)?,
    }
    table.csv.flush()?;
    Ok(notes)
}

/// A table in the making.
struct CsvTable<W: Write> {
    csv: csv::Writer<W>,
}

impl<W: Write> CsvTable<W> {
    fn new(out: W) -> CsvTable<W> {
        CsvTable {
            csv: csv::Writer::from_writer(out),
        }
    }

    /// The first line.
    fn names<'a>(&mut self, names: impl IntoIterator<Item = &'a str>) -> io::Result<()> {
        let names = names.into_iter().map(|name| defused(name).into_owned());
        Ok(self.csv.write_record(names)?)
    }

    fn row<'a>(&mut self, cells: impl IntoIterator<Item = CsvCell<'a>>) -> io::Result<()> {
        for cell in cells {
            match cell {
                CsvCell::Text(text) => self.csv.write_field(defused(&text).as_bytes())?,
                CsvCell::Whole(number) => {
                    self.csv.write_field(itoa::Buffer::new().format(number))?;
                }
                CsvCell::Number(number) => self.csv.write_field(number.to_string())?,
                CsvCell::Flag(flag) => self.csv.write_field(if flag { "true" } else { "false" })?,
                CsvCell::Empty => self.csv.write_field("")?,
            }
        }
        Ok(self.csv.write_record(None::<&[u8]>)?)
    }
}

/// What stands in a cell.
enum CsvCell<'a> {
    Text(Cow<'a, str>),
    Whole(u64),
    Number(f64),
    Flag(bool),
    Empty,
}

impl<'a> From<&'a str> for CsvCell<'a> {
    fn from(text: &'a str) -> CsvCell<'a> {
        CsvCell::Text(text.into())
    }
}

impl From<String> for CsvCell<'_> {
    fn from(text: String) -> Self {
        CsvCell::Text(text.into())
    }
}

impl From<u64> for CsvCell<'_> {
    fn from(number: u64) -> Self {
        CsvCell::Whole(number)
    }
}

impl From<f64> for CsvCell<'_> {
    fn from(number: f64) -> Self {
        match number.is_finite() {
            true => CsvCell::Number(number),
            false => CsvCell::Empty,
        }
    }
}

impl From<bool> for CsvCell<'_> {
    fn from(flag: bool) -> Self {
        CsvCell::Flag(flag)
    }
}

impl<'a, T: Into<CsvCell<'a>>> From<Option<T>> for CsvCell<'a> {
    fn from(value: Option<T>) -> CsvCell<'a> {
        value.map_or(CsvCell::Empty, Into::into)
    }
}

/// Text that no spreadsheet calculates.
fn defused(text: &str) -> Cow<'_, str> {
    let acts = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    match acts && text.parse::<f64>().is_err() {
        true => format!("'{text}").into(),
        false => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_begins_like_a_formula_is_marked_as_text_and_numbers_stay_numbers() {
        for (text, cell) in [
            ("=1+1", "'=1+1"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("+cmd|' /C calc'!A0", "'+cmd|' /C calc'!A0"),
            ("-2+3", "'-2+3"),
            ("\t=1", "'\t=1"),
            ("-12", "-12"),
            ("-1.5e3", "-1.5e3"),
            ("\"=1+1\"", "\"=1+1\""),
            ("gossip", "gossip"),
        ] {
            assert_eq!(defused(text), cell);
        }
    }
}
