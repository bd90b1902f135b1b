//! Warns about the variables that the user has set, but that simulated nodes do not inherit.

use std::sync::Once;

use itertools::Itertools as _;
use swelkie::{Harness, RunSpec};

use crate::terminal;

/// Prints a warning that names the variables which the programs of `specs` mention but will not
/// inherit, if there are any.
///
/// Only the first call has an effect, because any later runs of a command, such as those of
/// `--shrink`, have the same programs.
pub(crate) fn warn_about_dropped<'a>(
    specs: impl IntoIterator<Item = &'a RunSpec>,
    harness: &Harness,
) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let names = swelkie::internal::dropped_variables(specs, harness);
        if !names.is_empty() {
            terminal::warn(&format!(
                "simulated nodes do not inherit {}; test with {}",
                names.join(", "),
                names.iter().map(|name| format!("--env {name}")).join(" ")
            ));
        }
    });
}
