//! Borderless text tables for a terminal. The first row is the header.

use comfy_table::{CellAlignment, ColumnConstraint, LineStyle, Table, TableStyle, Width};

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
    with_rule(build(rows, left))
}

/// Renders a [`ruled`] table in at most `max_width` characters per line.
///
/// The first `label_count` columns identify a row, and are left-aligned. As in R and pandas, a
/// table that is too wide continues in further blocks, each of which repeats the labels. Cells are
/// wrapped only if that is not enough.
#[must_use]
pub fn fitted(rows: &[Vec<String>], label_count: usize, max_width: usize) -> String {
    let is_label = |column| column < label_count;
    let mut widths = widths(rows);
    if total_width(&widths) <= max_width {
        return ruled(rows, &is_label);
    }

    // The labels are wrapped only if they fill over half a line and crowd out the widest value.
    let (label_widths, value_widths) = widths.split_at_mut(label_count);
    let widest_value = value_widths.iter().copied().max().unwrap_or_default();
    let beside_widest_value = max_width.saturating_sub(widest_value + GAP);
    narrow(label_widths, beside_widest_value.max(max_width / 2));
    let remaining = max_width.saturating_sub(total_width(label_widths) + GAP);
    for width in value_widths.iter_mut() {
        *width = (*width).min(remaining);
    }

    let mut blocks = Vec::new();
    for columns in column_groups(&widths, label_count, max_width) {
        blocks.push(render_block(rows, &columns, &widths, label_count));
    }
    blocks.join("\n\n")
}

/// Returns the width of a line that consists of columns with these `widths`.
#[must_use]
pub fn total_width(widths: &[usize]) -> usize {
    widths.iter().sum::<usize>() + GAP * widths.len().saturating_sub(1)
}

/// Narrows the widest columns until all fit in `max_width`, or none can be narrowed further.
fn narrow(widths: &mut [usize], max_width: usize) {
    while total_width(widths) > max_width {
        match widths.iter_mut().max() {
            Some(widest) if *widest > 1 => *widest -= 1,
            _ => return,
        }
    }
}

/// Divides columns of the given `widths` into tables of at most `max_width`, and returns the indices
/// of each table's columns. Each table starts with the first `label_count` columns. It has at least
/// one of the others, if there are any, even if that exceeds the width.
#[must_use]
pub fn column_groups(widths: &[usize], label_count: usize, max_width: usize) -> Vec<Vec<usize>> {
    let label_widths = &widths[..label_count.min(widths.len())];
    let remaining = max_width.saturating_sub(total_width(label_widths) + GAP);

    let mut groups = Vec::new();
    let mut start = label_count;
    for column in label_count + 1..widths.len() {
        if total_width(&widths[start..=column]) > remaining {
            groups.push((0..label_count).chain(start..column).collect());
            start = column;
        }
    }
    groups.push((0..label_count).chain(start..widths.len()).collect());
    groups
}

/// Renders some `columns` of `rows`, and wraps the cells that exceed their column's width.
fn render_block(
    rows: &[Vec<String>],
    columns: &[usize],
    widths: &[usize],
    label_count: usize,
) -> String {
    let selected: Vec<Vec<String>> = rows
        .iter()
        .map(|row| columns.iter().map(|&column| row[column].clone()).collect())
        .collect();
    let mut table = build(&selected, &|position| position < label_count);

    for (column, &index) in table.column_iter_mut().zip(columns) {
        let width = u16::try_from(widths[index]).unwrap_or(u16::MAX);
        let padded = width.saturating_add(column.padding_width());
        column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(padded)));
    }
    with_rule(table)
}

fn with_rule(mut table: Table) -> String {
    let style = TableStyle::new().header_separator(LineStyle::none().fill('─'));
    table.load_style(style).trim_fmt()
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

    fn measurements() -> Vec<Vec<String>> {
        let rows = [
            ["strategy", "reached", "messages", "verdict"],
            [
                "sample:fanout=4",
                "0.727",
                "3.95",
                "too few trials to decide",
            ],
        ];
        rows.map(|row| row.map(str::to_owned).to_vec()).to_vec()
    }

    #[test]
    fn wide_table_continues_with_its_labels() {
        let table = fitted(&measurements(), 1, 44);
        let lines: Vec<&str> = table.lines().filter(|line| !line.contains('─')).collect();
        let expected = [
            "strategy         reached  messages",
            "sample:fanout=4    0.727      3.95",
            "",
            "strategy                          verdict",
            "sample:fanout=4  too few trials to decide",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn fitted_table_never_exceeds_its_width() {
        for width in 10..80 {
            let table = fitted(&measurements(), 1, width);
            let fits = table.lines().all(|line| line.chars().count() <= width);
            assert!(fits, "{width}:\n{table}");
        }
    }
}
