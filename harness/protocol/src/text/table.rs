//! Borderless text tables for a terminal. The first row is the header.

use comfy_table::{CellAlignment, LineStyle, Table, TableStyle};

/// The number of spaces between two columns.
pub const GAP: usize = 2;

/// Returns the display width of each column.
#[must_use]
pub fn widths(rows: &[Vec<String>]) -> Vec<usize> {
    let widths = build(rows, &|_| true).column_max_content_widths();
    widths.into_iter().map(usize::from).collect()
}

/// Renders one line per row. A column is left-aligned if `left` returns true for its index, and
/// right-aligned otherwise.
#[must_use]
pub fn lines(rows: &[Vec<String>], left: &dyn Fn(usize) -> bool) -> Vec<String> {
    let text = build(rows, left).trim_fmt();
    text.lines().map(str::to_owned).collect()
}

/// Renders the table like [`lines`], but as one string and with a rule under the header.
#[must_use]
pub fn ruled(rows: &[Vec<String>], left: &dyn Fn(usize) -> bool) -> String {
    let style = TableStyle::new().header_separator(LineStyle::none().fill('─'));
    build(rows, left).load_style(style).trim_fmt()
}

fn build(rows: &[Vec<String>], left: &dyn Fn(usize) -> bool) -> Table {
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    if let Some((header, body)) = rows.split_first() {
        table.set_header(header).add_rows(body);
    }

    for (index, column) in table.column_iter_mut().enumerate() {
        let gap = if index == 0 { 0 } else { GAP as u16 };
        column.set_padding((gap, 0));
        if !left(index) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aligns_double_width_characters() {
        let rows = [["node", "ok"], ["日本語", "7"], ["n1", "100"]];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        let table = ruled(&rows, &|column| column == 0);
        assert_eq!(table, "node     ok\n───────────\n日本語    7\nn1      100");
    }
}
