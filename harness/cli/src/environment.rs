//! Warnings and notes about the environment in which the user's programs start.

use std::sync::Once;

use itertools::Itertools as _;
use swelkie::{Harness, RunSpec};
use swelkie_drivers::programs::find_shim;
use swelkie_report::summary::safe;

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

/// Prints advice if a program of `specs` starts through a shim, the slow wrapper script of a version
/// manager such as pyenv. Call this before a series of runs.
///
/// Only the first call has an effect, as with [`warn_about_dropped`].
pub(crate) fn note_shim<'a>(specs: impl IntoIterator<Item = &'a RunSpec>) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let search_path = std::env::var_os("PATH");
        // If the user passes `PATH` to the nodes, that probably avoids the shim already.
        let shim = specs
            .into_iter()
            .filter(|spec| spec.env.iter().flatten().all(|each| each.name != "PATH"))
            .flat_map(|spec| spec.bin.iter().chain(&spec.server).flatten())
            .find_map(|program| find_shim(&program.path, search_path.as_deref()));
        if let Some(shim) = shim {
            terminal::note(&format!(
                "your nodes start through a version manager's shim, which slows down every run:\n      \
                 {}\n\
                 help: put the directory of the real program first in PATH",
                safe(&shim.to_string_lossy())
            ));
        }
    });
}
