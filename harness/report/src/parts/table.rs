//! A table of results, with notes below it.

use std::iter;
use std::path::Path;

use itertools::Itertools as _;
use maud::{Html, html};
use swelkie_protocol::text::{printable, table};
use textwrap::core::{Word, break_words, display_width};
use textwrap::wrap_algorithms::wrap_first_fit;

use super::{Cell, Mark};
use crate::page::safe_line;
use crate::summary::{FAINT, Overview, SummaryWriter, safe};

/// The default of [`Table::name_width`].
const NAME_WIDTH: usize = 72;

/// The width below which names are never wrapped.
pub const MIN_NAME_WIDTH: usize = 20;

/// The start of the further lines of a name, so that they do not look like other rows.
const INDENT: &str = "  ";

/// A table whose first column has the names of its rows.
pub struct Table {
    /// The titles of the columns. A terminal breaks a title where it has a newline.
    titles: Vec<String>,
    rows: Vec<Vec<Cell>>,
    /// The number of columns at the left that contain text. The others contain numbers.
    text_columns: usize,
    /// The number of columns that identify a row. A terminal repeats them if it splits the table.
    pub label_columns: usize,
    /// The width at which a terminal wraps the first column.
    pub name_width: usize,
    /// The indices of the rows above which a page draws a rule.
    pub group_starts: Vec<usize>,
    /// The explanations below the table.
    pub notes: Vec<String>,
}

impl Table {
    /// Creates a table from the titles of its columns of text and of numbers, and from `rows` with
    /// a cell for each title. Empty columns are omitted.
    #[must_use]
    pub fn new(texts: &[&str], numbers: &[&str], rows: &[Vec<Cell>]) -> Table {
        let titles = [texts, numbers].concat();
        let used: Vec<usize> = (0..titles.len())
            .filter(|&column| rows.iter().any(|row| !row[column].text.is_empty()))
            .collect();
        let select = |row: &Vec<Cell>| used.iter().map(|&column| row[column].clone()).collect();

        Table {
            titles: used.iter().map(|&column| titles[column].into()).collect(),
            rows: rows.iter().map(select).collect(),
            text_columns: used.partition_point(|&column| column < texts.len()),
            label_columns: 1,
            name_width: NAME_WIDTH,
            group_starts: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// Adds an explanation below the table.
    pub fn note(&mut self, text: &str) {
        self.notes.push(text.to_owned());
    }

    /// Returns `true` if the table has no rows.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Returns the width that each column has in a terminal.
    #[must_use]
    pub fn widths(&self) -> Vec<usize> {
        table::widths(&self.terminal_rows(self.name_width))
    }

    /// Writes the table and its notes as a paragraph, unless the table is empty.
    pub fn write(&self, out: &mut SummaryWriter) {
        if self.is_empty() {
            return;
        }

        // In a narrow terminal, wrap the names rather than continue in a second table. If that does
        // not suffice, still leave half of each line to the other columns.
        let widths = self.widths();
        let room = out
            .width()
            .saturating_sub(table::total_width(&widths) - widths[0]);
        let name_width = if room >= MIN_NAME_WIDTH {
            room
        } else {
            (out.width() / 2).max(MIN_NAME_WIDTH)
        };

        out.blank_line();
        out.table_with_labels(
            self.label_columns,
            self.text_columns,
            &self.terminal_rows(name_width.min(self.name_width)),
        );
        for note in &self.notes {
            out.wrapped(&out.paint(&format!("({})", safe(note)), FAINT), 1);
        }
    }

    /// Returns the titles, aligned at the bottom, and then the text of each row.
    fn terminal_rows(&self, name_width: usize) -> Vec<Vec<String>> {
        let heights = self.titles.iter().map(|title| title.lines().count());
        let height = heights.max().unwrap_or_default();
        let titles = self.titles.iter();
        let titles = titles
            .map(|title| "\n".repeat(height - title.lines().count().max(1)) + &printable(title));

        let mut rows = vec![titles.collect()];
        for row in &self.rows {
            let others = row[1..].iter().map(|cell| safe(&cell.full_text()));
            let name = wrap_name(&row[0], name_width);
            rows.push(iter::once(name).chain(others).collect());
        }
        rows
    }

    /// Renders the table and its notes. For `store`, see [`Cell::render`].
    #[must_use]
    pub fn render(&self, store: Option<&Path>) -> Html {
        html! {
            div.scroll.tall { table.results {
                thead { tr {
                    @for (column, title) in self.titles.iter().enumerate() {
                        th.number[column >= self.text_columns] scope="col" { (safe_line(&one_line(title))) }
                    }
                } }
                tbody { @for (index, row) in self.rows.iter().enumerate() {
                    tr.failed[row.iter().any(|cell| cell.mark == Mark::Failed)] data-first[self.group_starts.contains(&index)] {
                        @for (column, cell) in row.iter().enumerate() {
                            td.number[column >= self.text_columns] data-mark=[cell.mark.class()] { (cell.render(store)) }
                        }
                    }
                } }
            } }
            @for note in &self.notes { p.muted.note { (safe_line(note)) } }
        }
    }

    /// Returns the table below some `sentences`, for a job summary.
    #[must_use]
    pub fn overview(self, sentences: Vec<String>) -> Overview {
        let mut rows = Vec::new();
        if !self.is_empty() {
            rows.push(self.titles.iter().map(|title| one_line(title)).collect());
        }
        for row in &self.rows {
            rows.push(row.iter().map(Cell::full_text).collect());
        }
        Overview {
            sentences,
            rows,
            text_columns: self.text_columns,
            notes: self.notes,
        }
    }
}

fn one_line(title: &str) -> String {
    title.split_whitespace().join(" ")
}

/// Breaks `name` into lines that fit `width`, preferably between parameters or words. Its remark
/// stays in one piece if there is room.
fn wrap_name(name: &Cell, width: usize) -> String {
    let whole = safe(&name.full_text());
    if display_width(&whole) <= width {
        return whole;
    }

    let text = safe(&name.text) + " ";
    let remark = name.remark.as_ref().map(|text| format!("({})", safe(text)));
    let pieces = text.split_inclusive([',', ':', '/', ' ']);
    let indented_width = width - INDENT.len();
    let words = break_words(
        pieces.chain(remark.as_deref()).map(Word::from),
        indented_width,
    );

    let lines = wrap_first_fit(&words, &[width as f64, indented_width as f64]);
    let mut lines = lines.iter().map(|line| {
        let pieces = line.iter().flat_map(|word| [word.word, word.whitespace]);
        pieces.collect::<String>().trim_end().to_owned()
    });
    lines.join(&format!("\n{INDENT}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parts::Link;

    #[test]
    fn long_name_is_wrapped_between_its_parts() {
        let with_remark = Cell {
            remark: Some("ignores topology".to_owned()),
            ..Cell::from("./my-node 3")
        };
        for (name, wrapped) in [
            ("flood".into(), "flood"),
            (
                "sample:fanout=7,among=neighbors".into(),
                "sample:fanout=7,\n  among=neighbors",
            ),
            (with_remark, "./my-node 3\n  (ignores topology)"),
            (
                "abcdefghijklmnopqrstuvwxyz".into(),
                "abcdefghijklmnopqr\n  stuvwxyz",
            ),
        ] {
            assert_eq!(wrap_name(&name, 20), wrapped);
        }
    }

    #[test]
    fn split_table_repeats_all_its_labels() {
        let row = ["hub", "30%", "1", "2"].map(Cell::from).to_vec();
        let mut table = Table::new(
            &["node", "loss"],
            &["first figure", "second figure"],
            &[row],
        );
        table.label_columns = 2;

        let mut out = SummaryWriter::new(false).with_width(30);
        table.write(&mut out);
        assert_eq!(out.into_text().matches("hub   30%").count(), 2);
    }

    #[test]
    fn notes_are_wrapped_between_words() {
        let mut table = Table::new(&["test"], &[], &[vec!["echo".into()]]);
        table.note("lost values are left out");

        let mut out = SummaryWriter::new(false).with_width(20);
        table.write(&mut out);
        assert_eq!(
            out.into_text(),
            "test\necho\n(lost values are\n left out)\n"
        );
    }

    #[test]
    fn failed_row_is_highlighted_and_linked_and_its_text_stays_text() {
        let name = "<b>\x1b";
        let cell = Cell::marked(name, Mark::Failed).linked(Some(Link::Section(name.to_owned())));
        let table = Table::new(&["test"], &[], &[vec![cell]]);

        let html = table.render(Some(Path::new("store"))).into_string();
        assert!(html.contains(r#"<tr class="failed">"#), "{html}");
        assert!(
            html.contains(r##"<a href="#about-%3Cb%3E%1B">&lt;b&gt;"##),
            "{html}"
        );

        let mut out = SummaryWriter::new(false);
        table.write(&mut out);
        assert!(!(html + &out.into_text()).contains('\x1b'));
    }
}
