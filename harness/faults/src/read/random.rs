//! Validates the `[random]` table.

use swelkie_network::LinkFault;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::alternatives;

use super::fault::check_disk_errors;
use crate::diagnostics::{error_at, require_positive};
use crate::entries::RandomFaults;
use crate::format::{OneOrMany, RandomTable, Spanned};
use crate::keyword::Keyword;
use crate::kinds::{FaultEffect, FaultKind, ProcessFault};

/// Validates the `[random]` table and applies its defaults.
pub(super) fn read(table: RandomTable) -> Result<RandomFaults, Diagnostic> {
    let mut random = RandomFaults::new("random", read_kinds(&table.kinds)?);
    random.span = Some(table.kinds.span());

    if let Some(interval) = &table.interval {
        random.interval = require_positive(interval, "interval")?;
    }
    random.at = table.at.unwrap_or_default().0;
    if let Some(until) = &table.until {
        if until.get_ref().0 <= random.at {
            return Err(error_at(until.span(), "`until` must be later than `at`"));
        }
        random.until = Some(until.get_ref().0);
    }

    if let Some(targets) = &table.targets {
        random.targets = Some(read_targets(targets, &random.kinds)?);
    }

    if let Some(errors) = &table.disk_error {
        check_disk_errors(errors.get_ref(), errors.span())?;
    }
    for effect in configured_effects(table) {
        let kind = effect.get_ref().kind();
        if !random.kinds.contains(&kind) {
            let message = format!("`{kind}` is set, but is not listed in `kinds`");
            let help = format!("add \"{kind}\" to `kinds`, or remove `{kind}`");
            return Err(error_at(effect.span(), message).with_help(help));
        }
        random.effects.push(effect.into_inner());
    }
    Ok(random)
}

fn read_kinds(listed: &Spanned<OneOrMany<FaultKind>>) -> Result<Vec<FaultKind>, Diagnostic> {
    let mut kinds = Vec::new();
    for element in listed.to_list() {
        let kind = *element.get_ref();
        if kinds.contains(&kind) {
            return Err(error_at(element.span(), format!("duplicate kind `{kind}`")));
        }
        kinds.push(kind);
    }

    if kinds.is_empty() {
        return Err(error_at(listed.span(), "`kinds` is empty")
            .with_label(r#"expected at least one kind, such as "partition""#));
    }
    Ok(kinds)
}

/// Returns the keywords in `targets`.
///
/// # Errors
/// Returns an error if one of `kinds` accepts none of the keywords.
fn read_targets(
    targets: &Spanned<OneOrMany<Keyword>>,
    kinds: &[FaultKind],
) -> Result<Vec<Keyword>, Diagnostic> {
    let keywords: Vec<Keyword> = targets
        .to_list()
        .into_iter()
        .map(Spanned::into_inner)
        .collect();

    for &kind in kinds {
        let has_valid_keyword = keywords
            .iter()
            .any(|&keyword| kind.accepts_keyword(keyword));
        if !has_valid_keyword {
            let valid = Keyword::ALL
                .into_iter()
                .filter(|&keyword| kind.accepts_keyword(keyword))
                .map(Keyword::name);
            let message = format!("none of these targets is valid for `{kind}`");
            let label = format!("expected {}", alternatives(valid, "`"));
            return Err(error_at(targets.span(), message).with_label(label));
        }
    }
    Ok(keywords)
}

/// Returns the effects whose parameters the table overrides.
fn configured_effects(table: RandomTable) -> impl Iterator<Item = Spanned<FaultEffect>> {
    let effects = [
        to_effect(table.loss, |loss| LinkFault::Loss(loss.0)),
        to_effect(table.duplicate, |rate| LinkFault::Duplicate(rate.0)),
        to_effect(table.reorder, LinkFault::from),
        to_effect(table.latency, LinkFault::Latency),
        to_effect(table.slow, LinkFault::Delay),
        to_effect(table.bandwidth, |rate| LinkFault::Bandwidth(rate.0)),
        to_effect(table.clock, ProcessFault::from),
        to_effect(table.disk_error, ProcessFault::from),
    ];
    effects.into_iter().flatten()
}

/// Converts the value of an optional key to an effect, and keeps its location.
fn to_effect<T, E: Into<FaultEffect>>(
    value: Option<Spanned<T>>,
    convert: impl FnOnce(T) -> E,
) -> Option<Spanned<FaultEffect>> {
    Some(value?.map(|value| convert(value).into()))
}
