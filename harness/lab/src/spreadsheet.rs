//! Writes CSV in which text stays text when a spreadsheet opens it.

use std::io::Write;

/// Creates a CSV writer that also quotes a field with a semicolon. Many spreadsheets split a line at
/// semicolons too, and would otherwise find a formula in `x;=2+2`.
pub fn writer<W: Write>(out: W) -> csv::Writer<W> {
    // The comment character has no other effect on a writer.
    csv::WriterBuilder::new()
        .comment(Some(b';'))
        .from_writer(out)
}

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
    fn field_with_a_semicolon_is_quoted() {
        let mut csv = writer(Vec::new());
        write_row(&mut csv, ["a", "x;=2+2"]).unwrap();
        assert_eq!(csv.into_inner().unwrap(), b"a,\"x;=2+2\"\n");
    }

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
