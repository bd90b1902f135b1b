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
    let variable = std::env::var("RUST_LOG").unwrap_or_default();
    // Nodes inherit the variable, so it may be meant for them, in a syntax of their own.
    let directives = variable.split(',').map(str::trim).filter(|directive| {
        let is_valid = directive.parse::<Targets>().is_ok();
        if !is_valid && directive.starts_with(TARGET) {
            terminal::warn(&format!(
                "ignoring `{directive}` in RUST_LOG: expected a level, as in `swelkie=debug`"
            ));
        }
        is_valid && !directive.is_empty()
    });
    let directives = directives.collect::<Vec<_>>().join(",");
    let mut filter = match &*directives {
        "" => Targets::new(),
        directives => directives.parse().unwrap_or_default(),
    };
    if verbosity > 0 {
        let level = if verbosity == 1 {
            Level::INFO
        } else {
            Level::DEBUG
        };
        filter = filter.with_target(TARGET, level);
    }
    let targets = filter.iter().map(|(target, _)| target).chain([TARGET]);
    let is_selected = |target: &str| filter.would_enable(target, &Level::INFO);
    if !(targets.filter(|target| target.starts_with(TARGET))).any(is_selected) {
        return;
    }
    let layer = fmt::layer()
        .with_writer(io::stderr)
        .with_ansi(AutoStream::choice(&io::stderr()) != ColorChoice::Never)
        .with_timer(fmt::time::uptime())
        // Reporting a closed stderr on stderr would panic.
        .log_internal_errors(false);
    let installed = tracing::subscriber::set_global_default(registry().with(layer).with(filter));
    IS_ENABLED.store(installed.is_ok(), Ordering::Relaxed);
}

/// Returns `true` if events are printed, in which case they would garble a status line.
pub(crate) fn is_enabled() -> bool {
    IS_ENABLED.load(Ordering::Relaxed)
}
