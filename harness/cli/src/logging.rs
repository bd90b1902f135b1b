//! Prints the harness's [`tracing`] events to stderr, as selected by `-v` and `RUST_LOG`.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use anstream::{AutoStream, ColorChoice};
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::{fmt, registry};

use super::terminal;

/// The common prefix of the targets of all crates of the harness.
const TARGET: &str = "swelkie";

static IS_ENABLED: AtomicBool = AtomicBool::new(false);

/// Installs the global subscriber, if any event of the harness is selected. `verbosity` is the
/// number of `-v` flags, and takes precedence over the level that `RUST_LOG` sets for `swelkie`.
pub(crate) fn init(verbosity: u8) {
    let from_environment = parse_filter(&std::env::var("RUST_LOG").unwrap_or_default());
    let filter = match verbosity {
        0 => from_environment,
        1 => from_environment.with_target(TARGET, Level::INFO),
        _ => from_environment.with_target(TARGET, Level::DEBUG),
    };
    if !selects_harness_events(&filter) {
        return;
    }

    let layer = fmt::layer()
        .with_writer(io::stderr)
        .with_ansi(AutoStream::choice(&io::stderr()) != ColorChoice::Never)
        .with_timer(fmt::time::uptime())
        // Do not report write errors. If stderr is closed, reporting that on stderr would panic.
        .log_internal_errors(false);
    let installed = tracing::subscriber::set_global_default(registry().with(layer).with(filter));
    IS_ENABLED.store(installed.is_ok(), Ordering::Relaxed);
}

/// Parses the value of `RUST_LOG`, skipping invalid directives.
///
/// Nodes inherit the variable, so a directive may be meant for them, in a syntax of their own. Only
/// an invalid directive that names the harness causes a warning.
fn parse_filter(variable: &str) -> Targets {
    let mut valid = Vec::new();
    for directive in variable.split(',').map(str::trim) {
        if directive.is_empty() {
            continue;
        }
        if directive.parse::<Targets>().is_ok() {
            valid.push(directive);
        } else if directive.starts_with(TARGET) {
            terminal::warn(&format!(
                "ignoring `{directive}` in RUST_LOG: expected a level, as in `swelkie=debug`"
            ));
        }
    }

    // `Targets` parses an empty string as the level `error`, rather than as no directives.
    if valid.is_empty() {
        return Targets::new();
    }
    valid.join(",").parse().unwrap_or_default()
}

/// Returns `true` if `filter` enables `INFO` events for the harness or for one of its modules.
fn selects_harness_events(filter: &Targets) -> bool {
    filter
        .iter()
        .map(|(target, _)| target)
        .filter(|target| target.starts_with(TARGET))
        .chain([TARGET])
        .any(|target| filter.would_enable(target, &Level::INFO))
}

/// Returns `true` if events are printed, in which case they would garble a status line.
pub(crate) fn is_enabled() -> bool {
    IS_ENABLED.load(Ordering::Relaxed)
}
