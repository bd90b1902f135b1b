//! Terminal text formatting: colors, wrapping, tables and escaping.

use anstyle::{AnsiColor, Style};
use swelkie_protocol::text::{printable, table};
use textwrap::{WordSeparator, WordSplitter, WrapAlgorithm};

/// The style of a valid verdict.
pub const GOOD: Style = AnsiColor::Green.on_default().bold();
/// The style of an invalid verdict or a failure.
pub const BAD: Style = AnsiColor::Red.on_default().bold();
/// The style of an unknown verdict.
pub const UNDECIDED: Style = AnsiColor::Yellow.on_default().bold();
/// The style of a warning or other text that needs attention.
pub const HINT: Style = AnsiColor::Yellow.on_default();
/// The style of labels and secondary text.
pub const FAINT: Style = Style::new().dimmed();
/// The style of a heading.
pub const TITLE: Style = Style::new().bold();

/// Width of the label column, including the gap after it.
pub(crate) const LABEL_WIDTH: usize = 14;

/// A builder for terminal output.
pub struct SummaryWriter {
    out: String,
    color: bool,
    /// The column at which text is wrapped.
    width: usize,
}

impl SummaryWriter {
    /// Creates an empty writer that does not wrap text. It emits ANSI styles if `color` is set.
    #[must_use]
    pub fn new(color: bool) -> SummaryWriter {
        SummaryWriter {
            out: String::new(),
            color,
            width: usize::MAX,
        }
    }

    /// Sets the width, in columns, at which text and tables are wrapped.
    #[must_use]
    pub fn with_width(self, width: usize) -> SummaryWriter {
        SummaryWriter { width, ..self }
    }

    /// Returns an empty writer with the same colors and width.
    pub(super) fn empty_copy(&self) -> SummaryWriter {
        SummaryWriter::new(self.color).with_width(self.width)
    }

    /// Returns the width in columns, or `usize::MAX` if none was set.
    #[must_use]
    pub fn width(&self) -> usize {
        self.width
    }

    /// Consumes the writer and returns its text.
    #[must_use]
    pub fn into_text(self) -> String {
        self.out
    }

    /// Returns `text` in `style`, or unchanged if color is disabled.
    #[must_use]
    pub fn paint(&self, text: &str, style: Style) -> String {
        if self.color {
            format!("{style}{text}{style:#}")
        } else {
            text.to_owned()
        }
    }

    /// Appends one line without wrapping it. Trailing whitespace is removed.
    pub fn line(&mut self, text: &str) {
        self.out.push_str(text.trim_end());
        self.out.push('\n');
    }

    /// Appends a blank line, unless the output is empty or already ends with one.
    pub fn blank_line(&mut self) {
        if !self.out.is_empty() && !self.out.ends_with("\n\n") {
            self.out.push('\n');
        }
    }

    /// Appends `text`, wrapped at spaces. Continuation lines are indented by `indent` columns.
    pub fn wrapped(&mut self, text: &str, indent: usize) {
        let indent = " ".repeat(indent);
        // Paths, flags and names must stay in one piece so that they can be copied.
        let options = textwrap::Options::new(self.width)
            .subsequent_indent(&indent)
            .wrap_algorithm(WrapAlgorithm::FirstFit)
            .word_separator(WordSeparator::AsciiSpace)
            .word_splitter(WordSplitter::NoHyphenation)
            .break_words(false);
        for line in textwrap::wrap(text, options) {
            self.line(&line);
        }
    }

    /// Appends `label` in the label column, followed by `text`, which is wrapped.
    pub fn fact(&mut self, label: &str, text: &str) {
        self.wrapped(&self.labeled(label, text), LABEL_WIDTH);
    }

    /// Like [`fact`](Self::fact), but never wraps. Use this for commands and paths that users copy.
    pub fn fact_unwrapped(&mut self, label: &str, text: &str) {
        self.line(&self.labeled(label, text));
    }

    fn labeled(&self, label: &str, text: &str) -> String {
        // Even a label that is too long for its column is followed by a space.
        let width = LABEL_WIDTH - 1;
        self.paint(&format!("{label:<width$} "), FAINT) + text
    }

    /// Appends a table whose first row is the header, in which a title may have several lines. The
    /// first `left` columns are left-aligned, and the others are right-aligned. Columns that exceed
    /// the width continue in another table below, which repeats the first column.
    pub fn table(&mut self, left: usize, rows: &[Vec<String>]) {
        self.table_with_labels(1, left, rows);
    }

    /// Appends a [table](Self::table) in which it takes the first `labels` columns to identify a row.
    pub(crate) fn table_with_labels(&mut self, labels: usize, left: usize, rows: &[Vec<String>]) {
        let groups = table::column_groups(&table::widths(rows), labels, self.width);
        for (index, columns) in groups.iter().enumerate() {
            if index > 0 {
                self.blank_line();
            }
            self.table_columns(left, rows, columns);
        }
    }

    /// Appends a table of the given `columns` of `rows`.
    fn table_columns(&mut self, left: usize, rows: &[Vec<String>], columns: &[usize]) {
        let selected: Vec<Vec<String>> = rows
            .iter()
            .map(|row| {
                columns
                    .iter()
                    .map(|&column| row.get(column).cloned().unwrap_or_default())
                    .collect()
            })
            .collect();

        let lines = table::lines(&selected, &|index| columns[index] < left);
        let titles = selected.first().into_iter().flatten();
        let header_height = titles.map(|title| title.split('\n').count()).max();
        for (index, line) in lines.iter().enumerate() {
            if Some(index) < header_height {
                self.line(&self.paint(line, FAINT));
            } else {
                self.line(line);
            }
        }
    }
}

/// Escapes control characters and replaces newlines with spaces, so that untrusted text is safe to
/// print on one terminal line.
pub fn safe(text: &str) -> String {
    printable(text).replace('\n', " ")
}
