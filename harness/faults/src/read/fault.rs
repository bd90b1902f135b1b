//! Validates a `[[fault]]` table and its triggers.

use std::time::Duration;

use swelkie_network::LinkFault;
use swelkie_protocol::diagnostic::{Diagnostic, Span};
use swelkie_protocol::text::alternatives;
use swelkie_protocol::units::HumanDuration;
use swelkie_protocol::{CallPhase, Corruption, DamageMode, DiskError, FallibleCall, Synced};

use super::selection;
use crate::diagnostics::{error_at, require_positive};
use crate::entries::{FaultEntry, TriggerEntry};
use crate::format::{ClockTable, DiskErrorTable, FaultTable, Selection, Spanned, TriggerTable};
use crate::kinds::{CLOCK_KEYS, FaultEffect, FaultKind, ProcessFault};
use crate::pattern::LogPattern;
use crate::plan::MAX_FAULTS;
use crate::reactive::{MessageFilter, TriggerEvent};

/// Validates a `[[fault]]` table and applies its defaults. Keys that its kind does not accept must
/// already have been rejected.
pub(super) fn read(mut table: FaultTable) -> Result<FaultEntry, Diagnostic> {
    let kind = *table.kind.get_ref();
    if table.duration.is_none() && table.until.is_none() {
        table.duration = kind
            .default_duration()
            .map(|time| HumanDuration(time).into());
    }
    check_duration(&table)?;
    check_until(&table)?;
    check_every(&table)?;
    if table.forever == Some(true) && table.wipe == Some(true) {
        let message = "`wipe = true` cannot be used with `forever = true`";
        return Err(error_at(table.kind.span(), message)
            .with_label("the data is wiped when the node restarts, which it never does"));
    }

    let selection = selection::read(table.take_selector())?;
    if selection == Selection::AllLinks && kind.requires_targets() {
        let example = if table.on.is_some() { "sender" } else { "one" };
        let help = format!("add targets = \"{example}\"");
        return Err(missing_key(&table, kind.selector_keys()).with_help(help));
    }

    let at = match &table.at {
        Some(at) => Spanned::new(at.span(), at.get_ref().0),
        // Without `at`, use the location of `kind` for diagnostics about the start time.
        None => Spanned::new(table.kind.span(), Duration::ZERO),
    };
    Ok(FaultEntry {
        effect: read_effect(&table)?,
        filter: read_filter(&table),
        kind: table.kind,
        name: table.name,
        at,
        duration: table.duration.map(|duration| duration.into_inner().0),
        every: table.every.map(|every| every.map(|period| period.0)),
        times: table.times.map(|times| times.map(u32::from)),
        selection,
        forever: table.forever.unwrap_or(false),
        wipe: table.wipe,
        after: table.after,
        on: table.on.map(read_trigger).transpose()?,
        until: table.until.map(read_trigger).transpose()?,
        optional: table.optional.unwrap_or(false),
    })
}

/// Reports that a fault needs one of `keys`.
fn missing_key(table: &FaultTable, keys: &[&str]) -> Diagnostic {
    let keys = alternatives(keys.iter().copied(), "`");
    let kind = table.kind.get_ref();
    error_at(table.kind.span(), format!("a `{kind}` fault needs {keys}"))
}

/// Checks `for`.
fn check_duration(table: &FaultTable) -> Result<(), Diagnostic> {
    let Some(duration) = &table.duration else {
        return Ok(());
    };

    require_positive(duration, "for")
        .map_err(|error| error.with_help("omit `for` to last until the final heal"))?;
    if table.forever == Some(true) {
        return Err(error_at(
            duration.span(),
            "`for` cannot be used with `forever = true`",
        ));
    }
    Ok(())
}

/// Checks the rules that apply to `until`, but not to `on`.
fn check_until(table: &FaultTable) -> Result<(), Diagnostic> {
    let Some(until) = &table.until else {
        return Ok(());
    };

    if let Some(within) = &until.get_ref().within {
        return Err(
            error_at(within.span(), "`within` cannot be used in `until`")
                .with_help("use `for` to limit the duration of the fault"),
        );
    }
    if table.forever == Some(true) {
        return Err(error_at(
            until.span(),
            "`until` cannot be used with `forever = true`",
        ));
    }
    if let Some(times) = &until.get_ref().times
        && times.get_ref().get() > 1
    {
        return Err(error_at(times.span(), "`until` can fire only once")
            .with_help("use `skip` to end the fault on a later event"));
    }
    Ok(())
}

/// Checks `every` and `times`.
fn check_every(table: &FaultTable) -> Result<(), Diagnostic> {
    let Some(every) = &table.every else {
        return match &table.times {
            Some(times) if table.on.is_some() => {
                Err(error_at(times.span(), "`times` requires `every`")
                    .with_help("to let the trigger fire several times, move `times` inside `on`"))
            }
            Some(times) => Err(error_at(times.span(), "`times` requires `every`")
                .with_help(r#"add every = "10s""#)),
            None => Ok(()),
        };
    };

    require_positive(every, "every")?;
    let has_end = table.duration.is_some() || table.until.is_some() || table.count.is_some();
    if !has_end && !table.kind.get_ref().is_instantaneous() {
        return Err(error_at(every.span(), "`every` requires `for`")
            .with_label("the fault would repeat without having ended")
            .with_help(r#"add for = "5s""#));
    }
    Ok(())
}

/// Converts `match`, `skip` and `count`. Returns `None` if there is none of them.
fn read_filter(table: &FaultTable) -> Option<MessageFilter> {
    if table.pattern.is_none() && table.skip.is_none() && table.count.is_none() {
        return None;
    }
    Some(MessageFilter {
        pattern: table.pattern.clone().unwrap_or_default(),
        skip: table.skip.unwrap_or(0),
        count: table.count.map(u64::from),
    })
}

/// Builds the effect of a fault from its kind and parameters.
fn read_effect(table: &FaultTable) -> Result<FaultEffect, Diagnostic> {
    let effect = match *table.kind.get_ref() {
        FaultKind::Partition | FaultKind::OneWay => LinkFault::Partition.into(),
        FaultKind::Hold => LinkFault::Hold.into(),
        FaultKind::Loss => LinkFault::Loss(read_probability(table)?).into(),
        FaultKind::Duplicate => LinkFault::Duplicate(read_probability(table)?).into(),
        FaultKind::Reorder => {
            let probability = read_probability(table)?;
            let delay = require(table, "delay", table.delay)?;
            LinkFault::Reorder { probability, delay }.into()
        }
        FaultKind::Latency => LinkFault::Latency(require(table, "latency", table.latency)?).into(),
        FaultKind::Slow => LinkFault::Delay(require(table, "delay", table.delay)?).into(),
        FaultKind::Bandwidth => {
            let rate = require(table, "bandwidth", table.bandwidth)?;
            LinkFault::Bandwidth(rate.0).into()
        }
        FaultKind::Reset => LinkFault::Reset.into(),
        FaultKind::Kill => ProcessFault::Kill.into(),
        FaultKind::Stop => ProcessFault::Stop.into(),
        FaultKind::Pause => ProcessFault::Pause.into(),
        FaultKind::Restart => ProcessFault::Restart.into(),
        FaultKind::Power => ProcessFault::Power(table.unsynced.unwrap_or_default()).into(),
        FaultKind::Clock => read_clock(table)?.into(),
        FaultKind::Operator => FaultEffect::Operator(table.request.clone()),
        FaultKind::DiskError => {
            let parameters = DiskErrorTable {
                error: table.error,
                call: table.call,
                probability: table.probability,
            };
            check_disk_errors(&parameters, table.kind.span())?;
            ProcessFault::from(parameters).into()
        }
        FaultKind::Corrupt => read_corruption(table)?.into(),
    };
    Ok(effect)
}

/// Returns the `value` of a required `key`, or an error if the key is missing.
fn require<T>(table: &FaultTable, key: &str, value: Option<T>) -> Result<T, Diagnostic> {
    value.ok_or_else(|| missing_key(table, &[key]))
}

fn read_probability(table: &FaultTable) -> Result<f64, Diagnostic> {
    match table.probability {
        Some(probability) => Ok(probability.0),
        // A fault that selects specific messages affects all of them by default.
        None if table.pattern.is_some() || table.count.is_some() => Ok(1.0),
        None => Err(missing_key(table, &["probability"])),
    }
}

fn read_clock(table: &FaultTable) -> Result<ProcessFault, Diagnostic> {
    if table.ahead.is_none() && table.behind.is_none() && table.drift.is_none() {
        return Err(missing_key(table, &CLOCK_KEYS));
    }
    Ok(ProcessFault::from(ClockTable {
        ahead: table.ahead.unwrap_or_default(),
        behind: table.behind.unwrap_or_default(),
        drift: table.drift.unwrap_or_default(),
    }))
}

fn read_corruption(table: &FaultTable) -> Result<ProcessFault, Diagnostic> {
    let mode = table.mode.unwrap_or_default();
    if table.bits.is_some() && mode != DamageMode::Flip {
        return Err(error_at(
            table.kind.span(),
            r#"`bits` requires mode = "flip""#,
        ));
    }
    Ok(ProcessFault::Corrupt(Corruption {
        mode,
        file: table.file.clone(),
        offset: table.offset,
        bits: table.bits,
        synced: table.synced.map(Synced::from).unwrap_or_default(),
    }))
}

/// Rejects the parameters at `span` if no call could fail with them.
pub(super) fn check_disk_errors(table: &DiskErrorTable, span: Span) -> Result<(), Diagnostic> {
    if table.error == Some(DiskError::ShortWrite) && table.call == Some(FallibleCall::Sync) {
        return Err(error_at(span, "a sync cannot fail with `short-write`")
            .with_help("use `eio` or `enospc`, or remove `call`"));
    }
    Ok(())
}

/// Validates the value of `on` or `until`, and applies its defaults.
fn read_trigger(table: Spanned<TriggerTable>) -> Result<TriggerEntry, Diagnostic> {
    let event = read_event(table.get_ref(), table.span())?;
    let table = table.into_inner();

    let times = read_times(&table)?;
    let accepts_within = matches!(event, TriggerEvent::Disk(..)) && times <= 1;
    if let Some(within) = &table.within
        && !accepts_within
    {
        return Err(
            error_at(within.span(), "`within` cannot be used with this trigger")
                .with_label("expected a `disk` trigger that fires once"),
        );
    }

    Ok(TriggerEntry {
        event,
        from: table.from,
        to: table.to,
        skip: table.skip.unwrap_or(0),
        times,
        within: table.within.map(|within| within.into_inner().0),
    })
}

/// Returns the only event of the trigger at `span`.
fn read_event(table: &TriggerTable, span: Span) -> Result<TriggerEvent, Diagnostic> {
    if let (Some(completed), None) = (&table.completed, table.disk) {
        return Err(error_at(completed.span(), "`completed` requires `disk`")
            .with_label("only a disk call can complete"));
    }

    match (&table.sent, &table.delivered, &table.log, table.disk) {
        (Some(pattern), None, None, None) => Ok(TriggerEvent::Sent(pattern.clone())),
        (None, Some(pattern), None, None) => Ok(TriggerEvent::Delivered(pattern.clone())),
        (None, None, Some(regex), None) => {
            if let Some(to) = &table.to {
                return Err(error_at(to.span(), "`to` cannot be used with `log`")
                    .with_help("use `from` to select the nodes whose stderr is searched"));
            }
            let pattern = LogPattern::new(regex.get_ref()).map_err(|reason| {
                error_at(regex.span(), "invalid regular expression").with_label(reason.to_string())
            })?;
            Ok(TriggerEvent::Log(pattern))
        }
        (None, None, None, Some(point)) => {
            if let Some(to) = &table.to {
                return Err(error_at(to.span(), "`to` cannot be used with `disk`")
                    .with_help("use `from` to select the nodes whose disks are watched"));
            }
            let phase = match &table.completed {
                Some(completed) if *completed.get_ref() => CallPhase::Completed,
                _ => CallPhase::Started,
            };
            Ok(TriggerEvent::Disk(point, phase))
        }
        _ => Err(error_at(span, "a trigger needs exactly one event")
            .with_label("expected `sent`, `delivered`, `log` or `disk`")),
    }
}

fn read_times(table: &TriggerTable) -> Result<u32, Diagnostic> {
    let Some(times) = &table.times else {
        return Ok(1);
    };

    let count = times.get_ref().get();
    if count as usize > MAX_FAULTS {
        return Err(error_at(times.span(), "`times` is too large")
            .with_label(format!("expected at most {MAX_FAULTS}")));
    }
    Ok(count)
}
