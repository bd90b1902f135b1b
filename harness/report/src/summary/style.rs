//! How the page looks: colours, columns, plurals, safe text.

use anstyle::{AnsiColor, Style};
use swelkie_protocol::text::printable;
use swelkie_protocol::text::table::{self, GAP};
use textwrap::{WordSeparator, WordSplitter, WrapAlgorithm};

/// Valid.
pub const GOOD: Style = AnsiColor::Green.on_default().bold();
/// Invalid, failed.
pub const BAD: Style = AnsiColor::Red.on_default().bold();
/// Unknown.
pub const DOUBTFUL: Style = AnsiColor::Yellow.on_default().bold();
/// What to look at.
pub const HINT: Style = AnsiColor::Yellow.on_default();
/// What is read last.
pub const FAINT: Style = Style::new().dimmed();
/// A heading.
pub const TITLE: Style = Style::new().bold();

/// Width of the column of labels, the gap after it included.
pub const LABELS: usize = 14;

/// A page that is being written.
pub struct SummaryWriter {
    out: String,
    color: bool,
    /// Where prose goes on below.
    width: usize,
}

impl SummaryWriter {
    /// An empty page.
    #[must_use]
    pub fn new(color: bool) -> SummaryWriter {
        SummaryWriter {
            out: String::new(),
            color,
            width: usize::MAX,
        }
    }

    /// The same, on a screen of so many columns.
    #[must_use]
    pub fn of_width(self, width: usize) -> SummaryWriter {
        SummaryWriter { width, ..self }
    }

    /// Its columns.
    #[must_use]
    pub fn width(&self) -> usize {
        self.width
    }

    /// What was written.
    #[must_use]
    pub fn text(self) -> String {
        self.out
    }

    /// Text in a style, if the page has colours.
    #[must_use]
    pub fn paint(&self, text: &str, style: Style) -> String {
        match self.color {
            true => format!("{style}{text}{style:#}"),
            false => text.to_owned(),
        }
    }

    /// A line; blanks at its end are left out.
    pub fn line(&mut self, text: &str) {
        self.out.push_str(text.trim_end());
        self.out.push('\n');
    }

    /// A blank line, unless there is one.
    pub fn gap(&mut self) {
        if !self.out.is_empty() && !self.out.ends_with("\n\n") {
            self.out.push('\n');
        }
    }

    /// Appends `text`, wrapped at spaces. Continuation lines are indented by `indent` columns.
    pub fn prose(&mut self, text: &str, indent: usize) {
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

    /// `label   text`
    pub fn fact(&mut self, label: &str, text: &str) {
        self.prose(&self.labelled(label, text), LABELS);
    }

    /// The same for what is copied from the page, such as a command: in one line.
    pub fn quote(&mut self, label: &str, text: &str) {
        self.line(&self.labelled(label, text));
    }

    fn labelled(&self, label: &str, text: &str) -> String {
        self.paint(&format!("{label:<LABELS$}"), FAINT) + text
    }

    /// Rows in columns: `left` of them aligned left, the others right. The first row is the heading.
    /// Columns that the page has no room for
    /// stand below, beside the first one again.
    pub fn table(&mut self, left: usize, rows: &[Vec<String>]) {
        let widths = table::widths(rows);
        let columns = widths.len();
        let mut next = 1;
        loop {
            let (mut shown, mut room) = (vec![0], widths.first().copied().unwrap_or(0));
            while next < columns && (shown.len() == 1 || room + GAP + widths[next] <= self.width) {
                room += GAP + widths[next];
                shown.push(next);
                next += 1;
            }
            self.part(left, rows, &shown);
            if next >= columns {
                return;
            }
            self.gap();
        }
    }

    fn part(&mut self, left: usize, rows: &[Vec<String>], shown: &[usize]) {
        let cells = |row: &Vec<String>| {
            shown
                .iter()
                .map(|&at| row.get(at).cloned().unwrap_or_default())
                .collect()
        };
        let rows: Vec<_> = rows.iter().map(cells).collect();
        let lines = table::lines(&rows, &|at| shown[at] < left);
        for (index, line) in lines.into_iter().enumerate() {
            let line = match index {
                0 => self.paint(&line, FAINT),
                _ => line,
            };
            self.line(&line);
        }
    }
}

/// Text on one line in which nothing acts on a terminal.
pub fn safe(text: &str) -> String {
    printable(text).replace('\n', " ")
}
