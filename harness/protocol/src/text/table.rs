//! Rows of texts in columns that line up on a terminal. The first row is the heading.

use unicode_width::UnicodeWidthStr as _;

/// Spaces between two columns.
pub const GAP: usize = 2;

/// How wide each column is.
#[must_use]
pub fn widths(rows: &[Vec<String>]) -> Vec<usize> {
    let mut widths = vec![0; rows.iter().map(Vec::len).max().unwrap_or(0)];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.width().max(*width);
        }
    }
    widths
}

/// A line for each row. Columns stand to the left or, as numbers do, to the right.
#[must_use]
pub fn lines(rows: &[Vec<String>], left: &dyn Fn(usize) -> bool) -> Vec<String> {
    let widths = widths(rows);
    let line = |row: &Vec<String>| {
        let mut line = String::new();
        for (column, (cell, width)) in row.iter().zip(&widths).enumerate() {
            let spare = width - cell.width();
            let before = if left(column) { 0 } else { spare };
            line.extend(
                [&" ".repeat(before), cell, &" ".repeat(spare - before + GAP)].map(String::as_str),
            );
        }
        line.trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// The same as one text, with a rule under the heading.
#[must_use]
pub fn ruled(rows: &[Vec<String>], left: &dyn Fn(usize) -> bool) -> String {
    let mut lines = lines(rows, left);
    if let Some(widest) = lines.iter().map(|line| line.width()).max() {
        lines.insert(1, "─".repeat(widest));
    }
    lines.join("\n")
}

#[test]
fn columns_line_up_also_beside_letters_that_are_twice_as_wide() {
    let rows = [["node", "ok"], ["日本語", "7"], ["n1", "100"]];
    let rows = rows.map(|row| row.map(str::to_owned).to_vec());
    let table = ruled(&rows, &|column| column == 0);
    assert_eq!(table, "node     ok\n───────────\n日本語    7\nn1      100");
}
