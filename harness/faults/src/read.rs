//! Parses a schedule file and checks the rules that involve more than one key.

use std::collections::BTreeMap;
use std::time::Duration;

use regex_lite::Regex;
use rustc_hash::FxHashSet;
use serde::Deserialize;
use serde::de::IgnoredAny;
use swelkie_protocol::diagnostic::{Diagnostic, Source};
use swelkie_protocol::text::alternatives;
use swelkie_protocol::units::{HumanDuration, Percentage};

use super::diagnostics::error_at as error;
use super::entries::{
    Entries, FaultEntry, Group, Keyword, LinkSection, NetworkSection, RandomFaults, Selection,
    TriggerEntry,
};
use super::format::{
    ClockTable, Document, FaultTable, GroupValue, LinkTable, NetworkTable, OneOrMany, RandomTable,
    ReorderTable, Selector, Spanned, TriggerTable,
};
use super::kinds::{FaultEffect, FaultKind};
use super::names::SET_KEYWORDS;
use super::reactive::{Event, LogPattern, MessageFilter};
use super::resolve::MAX_FAULTS;
use swelkie_network::LinkFault;

/// Deserializes a schedule file.
pub(crate) fn parse_document(source: &Source) -> Result<Document, Diagnostic> {
    source
        .parse_toml()
        .map_err(|error| suggest_synonym(error, source))
}

/// Validates a document that was deserialized from `source`.
pub(crate) fn validate_file(document: &Document, source: &Source) -> Result<Entries, Diagnostic> {
    let keys: FaultKeys<Spanned<String>> = source.parse_toml()?;
    let keys = keys.fault.into_iter().map(BTreeMap::into_keys);
    check_keys_match_kinds(&document.fault, keys)?;
    validate(document.clone())
}

/// Validates a document that was built in code.
pub(crate) fn validate_value(document: &Document) -> Result<Entries, Diagnostic> {
    let table = toml::Table::try_from(document)
        .map_err(|error| Diagnostic::error(format!("invalid schedule: {error}")))?;
    let keys: FaultKeys<String> = table.try_into().expect("a fault serializes as a table");
    let keys = keys
        .fault
        .into_iter()
        .map(|keys| keys.into_keys().map(Spanned::from));
    check_keys_match_kinds(&document.fault, keys)?;
    validate(document.clone())
}

fn validate(document: Document) -> Result<Entries, Diagnostic> {
    check_fault_names(&document.fault)?;
    let groups = document.groups.into_iter().map(group);
    let faults = document.fault.into_iter().map(fault);
    Ok(Entries {
        network: network(document.network.unwrap_or_default())?,
        groups: groups.collect::<Result<_, _>>()?,
        faults: faults.collect::<Result<_, _>>()?,
        random: document.random.map(random).transpose()?,
    })
}

/// Adds a suggestion if `error` points at a common alternative name for an expected key.
fn suggest_synonym(error: Diagnostic, source: &Source) -> Diagnostic {
    let Some(written) = error.span().and_then(|span| source.text().get(span)) else {
        return error;
    };
    let key = match written {
        // Maelstrom has a separate option for the distribution.
        "latency-dist" | "latency-sd" | "latency-alpha" => {
            let help = r#"write latency = "100ms exponential", or "100ms normal sd=20ms""#;
            return error.with_help(help);
        }
        "duration" | "lasts" | "length" => "for",
        "start" | "time" | "when" | "begin" | "after" => "at",
        "end" | "stop" => "until",
        "node" | "nodes" | "target" | "on" => "targets",
        "period" | "repeat" => "every",
        "type" | "fault" | "f" | "action" => "kind",
        "rate" | "chance" | "p" | "loss" | "duplicate" | "reorder" => "probability",
        "src" | "source" => "from",
        "dest" | "destination" | "dst" => "to",
        "by" | "amount" | "slow" | "latency" => "delay",
        "faults" => "kinds",
        "nemesis" => "random",
        "partitions" | "components" => "sides",
        "permanent" => "forever",
        "filter" | "matches" | "matching" => "match",
        "received" | "receive" | "recv" => "delivered",
        "stderr" => "log",
        "trigger" => "on",
        "count" => "times",
        "times" | "limit" => "count",
        _ => return error,
    };
    let key = format!("`{key}`");
    let is_expected = error.label().is_some_and(|label| label.contains(&key));
    error.with_suggestion(is_expected.then(|| format!("did you mean {key}?")))
}

/// The keys that each `[[fault]]` table contains, with their locations.
#[derive(Deserialize)]
struct FaultKeys<K: Ord> {
    #[serde(default = "Vec::new")]
    fault: Vec<BTreeMap<K, IgnoredAny>>,
}

/// Rejects keys that are valid only for other kinds of fault.
fn check_keys_match_kinds(
    faults: &[FaultTable],
    keys: impl Iterator<Item = impl Iterator<Item = Spanned<String>>>,
) -> Result<(), Diagnostic> {
    for (table, mut keys) in faults.iter().zip(keys) {
        let kind = *table.kind.get_ref();
        if let Some(key) = keys.find(|key| !kind.accepts_key(key.get_ref())) {
            return Err(misplaced_key(&key, kind));
        }
    }
    Ok(())
}

fn misplaced_key(key: &Spanned<String>, kind: FaultKind) -> Diagnostic {
    let name = key.get_ref().as_str();
    let valid_for = FaultKind::ALL
        .into_iter()
        .filter(|other| other.accepts_key(name))
        .map(FaultKind::name);
    let help = match (kind, name) {
        (FaultKind::Partition, "from" | "to") => {
            Some(r#"use kind = "one-way" for one direction, or `between` for both"#)
        }
        (FaultKind::OneWay, "targets" | "between" | "sides") => Some("use `from`, `to` or both"),
        (_, "match") => Some("use on = { sent = { … } } to start the fault on a message"),
        (_, "skip" | "count") => Some("use `skip` and `times` inside `on`"),
        (FaultKind::Restart, "for" | "until") => {
            Some(r#"a restart is instantaneous; use kind = "kill" to keep nodes down"#)
        }
        _ => None,
    };
    error(key.span(), format!("a `{kind}` fault has no key `{name}`"))
        .with_label(format!("valid for {}", alternatives(valid_for, "`")))
        .with_suggestion(help.map(str::to_owned))
}

fn check_fault_names(faults: &[FaultTable]) -> Result<(), Diagnostic> {
    let mut seen = FxHashSet::default();
    for name in faults.iter().filter_map(|fault| fault.name.as_ref()) {
        let text = name.get_ref();
        if text.trim().is_empty() || text.chars().any(char::is_control) {
            return Err(error(name.span(), "invalid fault name")
                .with_label("expected a non-empty name without control characters"));
        }
        if !seen.insert(text) {
            return Err(error(name.span(), format!("duplicate fault name `{text}`")));
        }
    }
    Ok(())
}

fn group((name, members): (Spanned<String>, GroupValue)) -> Result<Group, Diagnostic> {
    let text = name.get_ref().as_str();
    if Keyword::parse(text).is_some() || SET_KEYWORDS.contains(&text) {
        return Err(error(name.span(), format!("invalid group name `{text}`"))
            .with_label("this is a reserved keyword"));
    }
    Ok(Group { name, members })
}

fn network(table: NetworkTable) -> Result<NetworkSection, Diagnostic> {
    let all_links = [
        table.loss.map(|loss| LinkFault::Loss(loss.0)),
        table.duplicate.map(|rate| LinkFault::Duplicate(rate.0)),
        table.reorder.map(LinkFault::from),
        table.bandwidth.map(|rate| LinkFault::Bandwidth(rate.0)),
    ];
    Ok(NetworkSection {
        latency: table.latency,
        client_latency: table.client_latency,
        all_links: all_links.into_iter().flatten().collect(),
        links: table.link.into_iter().map(link).collect::<Result<_, _>>()?,
    })
}

fn link(table: Spanned<LinkTable>) -> Result<LinkSection, Diagnostic> {
    let span = table.span();
    let table = table.into_inner();
    let faults = [
        table.loss.map(|loss| LinkFault::Loss(loss.0)),
        table.duplicate.map(|rate| LinkFault::Duplicate(rate.0)),
        table.reorder.map(LinkFault::from),
        table.latency.map(LinkFault::Latency),
        table.slow.map(LinkFault::Delay),
        table.bandwidth.map(|rate| LinkFault::Bandwidth(rate.0)),
    ];
    let faults: Vec<LinkFault> = faults.into_iter().flatten().collect();
    if faults.is_empty() {
        let label = "expected `loss`, `duplicate`, `reorder`, `latency`, `slow` or `bandwidth`";
        return Err(error(span, "this link has no conditions").with_label(label));
    }
    Ok(LinkSection {
        selection: selection(table.into_selector())?,
        faults,
        span,
    })
}

fn fault(mut table: FaultTable) -> Result<FaultEntry, Diagnostic> {
    check_timing(&table)?;
    let kind = *table.kind.get_ref();
    let selection = selection(table.take_selector())?;
    if matches!(selection, Selection::AllLinks) && kind.targets_processes() {
        let example = if table.on.is_some() { "sender" } else { "one" };
        let help = format!("add targets = \"{example}\"");
        return Err(missing_key(&table, kind.selector_keys()).with_help(help));
    }
    let has_filter = table.pattern.is_some() || table.skip.is_some() || table.count.is_some();
    let time_zero = Spanned::new(table.kind.span(), Duration::ZERO);
    Ok(FaultEntry {
        effect: effect(&table)?,
        kind: table.kind,
        name: table.name,
        at: table.at.map_or(time_zero, |at| at.map(|at| at.0)),
        duration: table.duration.map(|duration| duration.into_inner().0),
        every: table.every.map(|every| every.map(|every| every.0)),
        selection,
        forever: table.forever.unwrap_or(false),
        wipe: table.wipe,
        after: table.after,
        on: table.on.map(trigger).transpose()?,
        until: table.until.map(trigger).transpose()?,
        filter: has_filter.then(|| MessageFilter {
            pattern: table.pattern.unwrap_or_default(),
            skip: table.skip.unwrap_or(0),
            count: table.count.map(u64::from),
        }),
        optional: table.optional.unwrap_or(false),
    })
}

fn trigger(table: Spanned<TriggerTable>) -> Result<TriggerEntry, Diagnostic> {
    let span = table.span();
    let table = table.into_inner();
    let event = match (table.sent, table.delivered, table.log, table.disk) {
        (Some(pattern), None, None, None) => Event::Sent(pattern),
        (None, Some(pattern), None, None) => Event::Delivered(pattern),
        (None, None, None, Some(point)) => {
            if let Some(to) = &table.to {
                return Err(error(to.span(), "`to` cannot be used with `disk`")
                    .with_help("use `from` to select the nodes whose disks are watched"));
            }
            Event::Disk(point)
        }
        (None, None, Some(regex), None) => {
            if let Some(to) = &table.to {
                return Err(error(to.span(), "`to` cannot be used with `log`")
                    .with_help("use `from` to select the nodes whose stderr is searched"));
            }
            Event::Log(LogPattern(Regex::new(regex.get_ref()).map_err(
                |reason| {
                    error(regex.span(), "invalid regular expression").with_label(reason.to_string())
                },
            )?))
        }
        _ => {
            return Err(error(span, "a trigger needs exactly one event")
                .with_label("expected `sent`, `delivered`, `log` or `disk`"));
        }
    };
    if let Some(times) = &table.times
        && times.get_ref().get() as usize > MAX_FAULTS
    {
        return Err(error(times.span(), "`times` is too large")
            .with_label(format!("expected at most {MAX_FAULTS}")));
    }
    let times = table.times.map_or(1, |times| times.into_inner().get());
    if let Some(within) = &table.within
        && (times > 1 || !matches!(event, Event::Disk(_)))
    {
        return Err(
            error(within.span(), "`within` cannot be used with this trigger")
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

/// Reports that a fault needs one of `keys`.
fn missing_key(table: &FaultTable, keys: &[&str]) -> Diagnostic {
    let keys = alternatives(keys.iter().copied(), "`");
    let kind = table.kind.get_ref();
    error(table.kind.span(), format!("a `{kind}` fault needs {keys}"))
}

/// Checks `for`, `until`, `every` and `forever` against each other.
fn check_timing(table: &FaultTable) -> Result<(), Diagnostic> {
    if let Some(duration) = &table.duration {
        positive(duration, "for")
            .map_err(|error| error.with_help("omit `for` to last until the final heal"))?;
        if table.forever == Some(true) {
            let message = "`for` cannot be used with `forever = true`";
            return Err(error(duration.span(), message));
        }
    }
    if let Some(until) = &table.until {
        if let Some(within) = &until.get_ref().within {
            return Err(error(within.span(), "`within` cannot be used in `until`")
                .with_help("use `for` to limit the duration of the fault"));
        }
        if table.forever == Some(true) {
            let message = "`until` cannot be used with `forever = true`";
            return Err(error(until.span(), message));
        }
        if let Some(times) = (until.get_ref().times.as_ref()).filter(|n| n.get_ref().get() > 1) {
            return Err(error(times.span(), "`until` can fire only once")
                .with_help("use `skip` to end the fault on a later event"));
        }
    }
    if let Some(every) = &table.every {
        positive(every, "every")?;
        let has_end = table.duration.is_some() || table.until.is_some() || table.count.is_some();
        if !has_end && !table.kind.get_ref().is_instantaneous() {
            return Err(error(every.span(), "`every` requires `for`")
                .with_label("the fault would repeat without having ended")
                .with_help(r#"add for = "5s""#));
        }
    }
    Ok(())
}

fn positive(value: &Spanned<HumanDuration>, key: &str) -> Result<Duration, Diagnostic> {
    let duration = value.get_ref().0;
    if duration.is_zero() {
        return Err(error(value.span(), format!("`{key}` is zero"))
            .with_label("expected a positive duration"));
    }
    Ok(duration)
}

/// Builds the effect of a fault from its kind and parameters.
fn effect(table: &FaultTable) -> Result<FaultEffect, Diagnostic> {
    use FaultEffect::{Link, Process};

    let missing = |key| missing_key(table, &[key]);
    let certain = (table.pattern.is_some() || table.count.is_some()).then_some(Percentage(1.0));
    let probability = || (table.probability.or(certain)).ok_or_else(|| missing("probability"));
    let delay = || table.delay.ok_or_else(|| missing("delay"));
    let latency = || table.latency.ok_or_else(|| missing("latency"));
    let bandwidth = || table.bandwidth.ok_or_else(|| missing("bandwidth"));
    Ok(match *table.kind.get_ref() {
        FaultKind::Loss => Link(LinkFault::Loss(probability()?.0)),
        FaultKind::Duplicate => Link(LinkFault::Duplicate(probability()?.0)),
        FaultKind::Reorder => {
            let (probability, delay) = (probability()?, delay()?);
            Link(ReorderTable { probability, delay }.into())
        }
        FaultKind::Latency => Link(LinkFault::Latency(latency()?)),
        FaultKind::Slow => Link(LinkFault::Delay(delay()?)),
        FaultKind::Bandwidth => Link(LinkFault::Bandwidth(bandwidth()?.0)),
        FaultKind::Clock => {
            if table.ahead.or(table.behind).is_none() && table.drift.is_none() {
                return Err(missing_key(table, &ClockTable::KEYS));
            }
            let clock = ClockTable {
                ahead: table.ahead.unwrap_or_default(),
                behind: table.behind.unwrap_or_default(),
                drift: table.drift.unwrap_or_default(),
            };
            Process(clock.into())
        }
        FaultKind::Kill if table.power == Some(true) => FaultKind::Power.default_effect(),
        kind @ (FaultKind::Partition
        | FaultKind::OneWay
        | FaultKind::Hold
        | FaultKind::Kill
        | FaultKind::Stop
        | FaultKind::Pause
        | FaultKind::Restart
        | FaultKind::Power) => kind.default_effect(),
    })
}

/// Converts the selector keys, which are mutually exclusive except for `from` and `to`.
fn selection(selector: Selector) -> Result<Selection, Diagnostic> {
    let direction = match (&selector.from, &selector.to) {
        (Some(from), _) => Some(("from", from.span())),
        (None, to) => to.as_ref().map(|to| ("to", to.span())),
    };
    let keys = [
        selector.targets.as_ref().map(|key| ("targets", key.span())),
        selector.between.as_ref().map(|key| ("between", key.span())),
        direction,
        selector.sides.as_ref().map(|key| ("sides", key.span())),
        selector.grudge.as_ref().map(|key| ("grudge", key.span())),
    ];
    let mut present = keys.into_iter().flatten();
    if let (Some((first, _)), Some((second, span))) = (present.next(), present.next()) {
        let message = format!("`{second}` cannot be used with `{first}`");
        return Err(error(span, message).with_help("remove one of them"));
    }

    if let Some(targets) = selector.targets {
        Ok(Selection::Targets(targets))
    } else if let Some(between) = selector.between {
        let span = between.span();
        let [a, b] = between
            .into_inner()
            .try_into()
            .map_err(|elements: Vec<_>| {
                error(
                    span,
                    format!("`between` needs 2 elements, found {}", elements.len()),
                )
                .with_label(r#"expected two sets of endpoints, such as ["n0", ["n1", "n2"]]"#)
            })?;
        Ok(Selection::Between(a, b))
    } else if let Some(sides) = selector.sides {
        if sides.get_ref().len() < 2 || sides.get_ref().iter().any(Vec::is_empty) {
            let message = "`sides` needs at least two sides, and none may be empty";
            return Err(error(sides.span(), message)
                .with_label(r#"expected lists of names, such as [["n0"], ["n1", "n2"]]"#)
                .with_help(r#"use targets = ["n0"] to separate nodes from all others"#));
        }
        Ok(Selection::Sides(sides))
    } else if let Some(grudge) = selector.grudge {
        Ok(Selection::Grudge(grudge.into_inner()))
    } else if selector.from.is_some() || selector.to.is_some() {
        Ok(Selection::FromTo(selector.from, selector.to))
    } else {
        Ok(Selection::AllLinks)
    }
}

fn random(table: RandomTable) -> Result<RandomFaults, Diagnostic> {
    let mut random = RandomFaults::new("random", random_kinds(&table.kinds)?);
    random.span = Some(table.kinds.span());
    if let Some(interval) = &table.interval {
        random.interval = positive(interval, "interval")?;
    }
    random.at = table.at.unwrap_or_default().0;
    if let Some(until) = &table.until {
        if until.get_ref().0 <= random.at {
            return Err(error(until.span(), "`until` must be later than `at`"));
        }
        random.until = Some(until.get_ref().0);
    }
    if let Some(targets) = &table.targets {
        random.targets = Some(random_targets(targets, &random.kinds)?);
    }
    for effect in random_effects(table) {
        let kind = effect.get_ref().kind();
        if !random.kinds.contains(&kind) {
            let message = format!("`{kind}` is set, but is not listed in `kinds`");
            return Err(error(effect.span(), message)
                .with_help(format!("add \"{kind}\" to `kinds`, or remove `{kind}`")));
        }
        random.effects.push(effect.into_inner());
    }
    Ok(random)
}

fn random_kinds(listed: &Spanned<OneOrMany<FaultKind>>) -> Result<Vec<FaultKind>, Diagnostic> {
    let mut kinds = Vec::new();
    for element in listed.to_list() {
        let kind = *element.get_ref();
        if kinds.contains(&kind) {
            return Err(error(element.span(), format!("duplicate kind `{kind}`")));
        }
        kinds.push(kind);
    }
    if kinds.is_empty() {
        return Err(error(listed.span(), "`kinds` is empty")
            .with_label(r#"expected at least one kind, such as "partition""#));
    }
    Ok(kinds)
}

fn random_targets(
    targets: &Spanned<OneOrMany<Keyword>>,
    kinds: &[FaultKind],
) -> Result<Vec<Keyword>, Diagnostic> {
    let keywords = targets.to_list().into_iter().map(Spanned::into_inner);
    let keywords: Vec<Keyword> = keywords.collect();
    for &kind in kinds {
        if !keywords.iter().any(|keyword| keyword.is_valid_for(kind)) {
            let valid = Keyword::ALL
                .into_iter()
                .filter(|keyword| keyword.is_valid_for(kind));
            let message = format!("none of these targets is valid for `{kind}`");
            return Err(error(targets.span(), message).with_label(format!(
                "expected {}",
                alternatives(valid.map(Keyword::name), "`")
            )));
        }
    }
    Ok(keywords)
}

/// Returns the effects whose parameters `[random]` overrides.
fn random_effects(table: RandomTable) -> impl Iterator<Item = Spanned<FaultEffect>> {
    fn link<T>(
        value: Option<Spanned<T>>,
        fault: impl FnOnce(T) -> LinkFault,
    ) -> Option<Spanned<FaultEffect>> {
        Some(value?.map(fault).map(FaultEffect::Link))
    }
    let clock = table.clock.map(|clock| clock.map(Into::into));
    let effects = [
        link(table.loss, |loss| LinkFault::Loss(loss.0)),
        link(table.duplicate, |rate| LinkFault::Duplicate(rate.0)),
        link(table.reorder, LinkFault::from),
        link(table.latency, LinkFault::Latency),
        link(table.slow, LinkFault::Delay),
        link(table.bandwidth, |rate| LinkFault::Bandwidth(rate.0)),
        clock.map(|clock| clock.map(FaultEffect::Process)),
    ];
    effects.into_iter().flatten()
}
