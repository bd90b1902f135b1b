//! Validates a [`Document`]: checks the rules that involve more than one key, and converts the
//! tables to [`Entries`].

mod fault;
mod keys;
mod random;
mod ranges;
mod selection;

use rustc_hash::FxHashSet;
use swelkie_network::LinkFault;
use swelkie_protocol::diagnostic::{Diagnostic, Source};

use crate::diagnostics::error_at;
use crate::entries::{Entries, Group, LinkSection, NetworkSection};
use crate::format::{Document, FaultTable, GroupValue, LinkTable, NetworkTable, Spanned};
use crate::keyword::is_reserved;

/// Deserializes a schedule file.
pub(crate) fn parse_document(source: &Source) -> Result<Document, Diagnostic> {
    source
        .parse_toml()
        .map_err(|error| keys::suggest_synonym(error, source))
}

/// Validates a document that was deserialized from `source`.
pub(crate) fn validate_file(document: &Document, source: &Source) -> Result<Entries, Diagnostic> {
    keys::check_file(document, source)?;
    read_entries(document.clone())
}

/// Validates a document that was built in code.
pub(crate) fn validate_value(document: &Document) -> Result<Entries, Diagnostic> {
    keys::check_value(document)?;
    let entries = read_entries(document.clone())?;
    ranges::check(&entries)?;
    Ok(entries)
}

fn read_entries(document: Document) -> Result<Entries, Diagnostic> {
    check_fault_names(&document.fault)?;
    if let Some(until) = &document.operations_until
        && !document.operation.is_empty()
    {
        let message = "`operations-until` cannot be used with listed operations";
        return Err(error_at(until.span(), message).with_help("end the list at that time instead"));
    }

    let groups = document
        .groups
        .into_iter()
        .map(|(name, members)| read_group(name, members));
    let faults = document.fault.into_iter().map(fault::read);
    Ok(Entries {
        network: read_network(document.network.unwrap_or_default())?,
        groups: groups.collect::<Result<_, _>>()?,
        faults: faults.collect::<Result<_, _>>()?,
        random: document.random.map(random::read).transpose()?,
        operations: document.operation,
        operations_until: document.operations_until.map(|until| until.get_ref().0),
    })
}

fn check_fault_names(faults: &[FaultTable]) -> Result<(), Diagnostic> {
    let mut seen = FxHashSet::default();
    for name in faults.iter().filter_map(|fault| fault.name.as_ref()) {
        let text = name.get_ref();
        if text.trim().is_empty() || text.chars().any(char::is_control) {
            return Err(error_at(name.span(), "invalid fault name")
                .with_label("expected a non-empty name without control characters"));
        }
        if !seen.insert(text) {
            return Err(error_at(
                name.span(),
                format!("duplicate fault name `{text}`"),
            ));
        }
    }
    Ok(())
}

fn read_group(name: Spanned<String>, members: GroupValue) -> Result<Group, Diagnostic> {
    let text = name.get_ref();
    if is_reserved(text) {
        return Err(
            error_at(name.span(), format!("invalid group name `{text}`"))
                .with_label("this is a reserved keyword"),
        );
    }
    Ok(Group { name, members })
}

fn read_network(table: NetworkTable) -> Result<NetworkSection, Diagnostic> {
    let conditions = [
        table.loss.map(|loss| LinkFault::Loss(loss.0)),
        table.duplicate.map(|rate| LinkFault::Duplicate(rate.0)),
        table.reorder.map(LinkFault::from),
        table.bandwidth.map(|rate| LinkFault::Bandwidth(rate.0)),
    ];
    let links = table.link.into_iter().map(read_link);
    Ok(NetworkSection {
        latency: table.latency,
        client_latency: table.client_latency,
        fifo: table.fifo,
        all_links: conditions.into_iter().flatten().collect(),
        links: links.collect::<Result<_, _>>()?,
    })
}

/// Validates a `[[network.link]]` table, which yields one link fault for each of its conditions.
fn read_link(table: Spanned<LinkTable>) -> Result<LinkSection, Diagnostic> {
    let span = table.span();
    let table = table.into_inner();

    let conditions = [
        table.loss.map(|loss| LinkFault::Loss(loss.0)),
        table.duplicate.map(|rate| LinkFault::Duplicate(rate.0)),
        table.reorder.map(LinkFault::from),
        table.latency.map(LinkFault::Latency),
        table.slow.map(LinkFault::Delay),
        table.bandwidth.map(|rate| LinkFault::Bandwidth(rate.0)),
    ];
    let faults: Vec<LinkFault> = conditions.into_iter().flatten().collect();
    if faults.is_empty() {
        let label = "expected `loss`, `duplicate`, `reorder`, `latency`, `slow` or `bandwidth`";
        return Err(error_at(span, "this link has no conditions").with_label(label));
    }

    Ok(LinkSection {
        selection: selection::read(table.into_selector())?,
        faults,
        span,
    })
}
