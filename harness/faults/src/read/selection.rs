//! Validates the keys that select nodes or links.

use swelkie_protocol::diagnostic::Diagnostic;

use crate::diagnostics::error_at;
use crate::format::{NameList, Selection, Selector, Sides, Spanned};

/// Converts the selector keys of a table.
pub(super) fn read(selector: Selector) -> Result<Selection, Diagnostic> {
    check_exclusive(&selector)?;

    if let Some(targets) = selector.targets {
        Ok(Selection::Targets(targets))
    } else if let Some(between) = selector.between {
        read_between(between)
    } else if let Some(sides) = selector.sides {
        read_sides(sides)
    } else if let Some(grudge) = selector.grudge {
        Ok(Selection::Grudge(grudge.into_inner()))
    } else if selector.from.is_some() || selector.to.is_some() {
        Ok(Selection::FromTo(selector.from, selector.to))
    } else {
        Ok(Selection::AllLinks)
    }
}

/// Checks that there is at most one selector key. `from` and `to` together count as one.
fn check_exclusive(selector: &Selector) -> Result<(), Diagnostic> {
    let from = selector.from.as_ref().map(|key| ("from", key.span()));
    let to = selector.to.as_ref().map(|key| ("to", key.span()));
    let keys = [
        selector.targets.as_ref().map(|key| ("targets", key.span())),
        selector.between.as_ref().map(|key| ("between", key.span())),
        from.or(to),
        selector.sides.as_ref().map(|key| ("sides", key.span())),
        selector.grudge.as_ref().map(|key| ("grudge", key.span())),
    ];

    let present: Vec<_> = keys.into_iter().flatten().collect();
    if let [(first, _), (second, span), ..] = &present[..] {
        let message = format!("`{second}` cannot be used with `{first}`");
        return Err(error_at(span.clone(), message).with_help("remove one of them"));
    }
    Ok(())
}

fn read_between(between: Spanned<Vec<Spanned<NameList>>>) -> Result<Selection, Diagnostic> {
    let span = between.span();
    match <[_; 2]>::try_from(between.into_inner()) {
        Ok([left, right]) => Ok(Selection::Between(left, right)),
        Err(elements) => {
            let message = format!("`between` needs 2 elements, found {}", elements.len());
            let label = r#"expected two sets of endpoints, such as ["n0", ["n1", "n2"]]"#;
            Err(error_at(span, message).with_label(label))
        }
    }
}

fn read_sides(sides: Spanned<Sides>) -> Result<Selection, Diagnostic> {
    if sides.get_ref().len() < 2 || sides.get_ref().iter().any(Vec::is_empty) {
        let message = "`sides` needs at least two sides, and none may be empty";
        return Err(error_at(sides.span(), message)
            .with_label(r#"expected lists of names, such as [["n0"], ["n1", "n2"]]"#)
            .with_help(r#"use targets = ["n0"] to separate nodes from all others"#));
    }
    Ok(Selection::Sides(sides))
}
