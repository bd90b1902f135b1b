//! Writes CSV in which text stays text when a spreadsheet opens it.

use std::io::Write;

/// Writes one row of a CSV file.
///
/// A field that a spreadsheet would evaluate as a formula, such as the name `@SUM(A1)`, gets an
/// apostrophe in front. Numbers are left alone, even if they start with a sign.
///
/// # Errors
/// Returns an error if the write fails, or if the row's length differs from that of the first.
pub fn write_row(
    csv: &mut csv::Writer<impl Write>,
    fields: impl IntoIterator<Item = impl AsRef<str>>,
) -> csv::Result<()> {
    csv.write_record(fields.into_iter().map(|field| escape(field.as_ref())))
}

fn escape(field: &str) -> String {
    // Spreadsheets may skip white space before a formula.
    let looks_like_formula = field.trim_start().starts_with(['=', '+', '-', '@']);
    // Rust also parses `-inf`, which is a formula in a spreadsheet.
    let is_number = field.parse().is_ok_and(f64::is_finite);
    if looks_like_formula && !is_number {
        format!("'{field}")
    } else {
        field.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_formulas_are_escaped() {
        for formula in [
            "=1+1", "@SUM(A1)", "+A1", "-1+A1", "-inf", " =1", "\t=1", "\r=1",
        ] {
            assert_eq!(escape(formula), format!("'{formula}"));
        }
        for harmless in ["", "-1", "-0.5", "-1e-7", "+3", "p=0.5", "flood-retry"] {
            assert_eq!(escape(harmless), harmless);
        }
    }
}
