//! Combines specifications from several sources: flags, a test, and the defaults of its suite.

use std::path::{Component, Path, PathBuf};

use swelkie_checkers::catalog::Direction;

use crate::input::InputFile;
use crate::options::{Key, RunSpec};
use crate::values::{Faults, TopologyChoice};

#[doc(hidden)]
impl RunSpec {
    /// Returns this specification, with the options that it does not set taken from `defaults`.
    ///
    /// An option also overrides its alternatives. For example, `builtin` overrides a default `bin`.
    /// Limits and variables [add up](Key::adds_up): each replaces only the defaults for the same
    /// metric or variable. A lower bound does not replace an upper bound, or the reverse.
    /// Nor does a limit that refers to a baseline replace a fixed one, or the reverse.
    #[must_use]
    pub fn or(&self, defaults: &RunSpec) -> RunSpec {
        let mut defaults = defaults.clone();
        if self.bin.is_some() || self.builtin.is_some() {
            defaults.bin = None;
            defaults.builtin = None;
        }
        if self.builtin.is_some() {
            defaults.server = None;
        } else if self.server.is_some() {
            defaults.builtin = None;
        }
        if self.specifies_nodes() {
            defaults.nodes = None;
            defaults.nodes_file = None;
            defaults.node_count = None;
        }
        if self.store.is_some() || self.no_store() {
            defaults.store = None;
            defaults.no_store = None;
        }

        let mut spec = self.clone();
        add_defaults(&mut spec.env, defaults.env.as_deref(), |variable| {
            variable.name.clone()
        });
        add_defaults(&mut spec.assert, defaults.assert.as_deref(), |limit| {
            let is_lower_bound = limit.direction() == Some(Direction::Higher);
            (limit.name().to_owned(), is_lower_bound, limit.is_relative())
        });
        add_defaults(
            &mut spec.availability,
            defaults.availability.as_deref(),
            |required| required.fraction().is_some(),
        );
        spec.fill(defaults)
    }

    /// Returns the specification with only the options that are [reproduced](Key::is_reproduced).
    #[must_use]
    pub fn reproducible(&self) -> RunSpec {
        let mut spec = self.clone();
        for &key in Key::ALL.iter().filter(|key| !key.is_reproduced()) {
            spec.unset(key);
        }
        spec
    }

    /// Converts paths that are relative to `directory` into paths from the current directory.
    ///
    /// The nodes' arguments are left unchanged, and so is a program without a slash, which may be a
    /// name to look up in `PATH`.
    pub fn rebase_paths(&mut self, directory: &Path) {
        if directory.as_os_str().is_empty() {
            return;
        }

        for program in self.programs_mut() {
            *program = rebase_program(program, directory);
        }
        if let Some(wrapper) = self.wrap.iter_mut().flatten().next() {
            *wrapper = rebase_program(Path::new(wrapper), directory).into();
        }
        for path in self.directories_mut() {
            *path = join(directory, path);
        }
        if let Some(store) = &mut self.store {
            *store = join(directory, store);
        }
        if let Some(Faults::File(file)) = &mut self.faults {
            rebase_input(file, directory);
        }
        if let Some(TopologyChoice::File(file)) = &mut self.topology {
            rebase_input(file, directory);
        }
    }

    /// Returns the nodes' working directory and their initial data.
    pub fn directories_mut(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let initial_data = self.initial_data.iter_mut().flatten();
        initial_data.map(|data| &mut data.path).chain(&mut self.cwd)
    }

    /// Returns the programs of the nodes, the checker, the model and the clients.
    pub fn programs_mut(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.bin
            .iter_mut()
            .chain(&mut self.server)
            .flatten()
            .map(|program| &mut program.path)
            .chain(&mut self.checker)
            .chain(&mut self.model)
            .chain(&mut self.client)
    }
}

/// Prepends to a `list` the `defaults` whose `subject` it does not mention. An empty list stays
/// empty, so that a test can opt out of the defaults.
fn add_defaults<T: Clone, S: PartialEq>(
    list: &mut Option<Vec<T>>,
    defaults: Option<&[T]>,
    subject: impl Fn(&T) -> S,
) {
    if let (Some(list), Some(defaults)) = (list, defaults)
        && !list.is_empty()
    {
        let replaced: Vec<S> = list.iter().map(&subject).collect();
        let kept = defaults
            .iter()
            .filter(|item| !replaced.contains(&subject(item)));
        list.splice(..0, kept.cloned());
    }
}

fn rebase_program(program: &Path, directory: &Path) -> PathBuf {
    if program.as_os_str().as_encoded_bytes().contains(&b'/') {
        join(directory, program)
    } else {
        program.to_owned()
    }
}

fn rebase_input(file: &mut InputFile, directory: &Path) {
    if file.path().is_relative() {
        *file = InputFile::shared(join(directory, file.path()));
    }
}

/// Joins `directory` and `path`, without a redundant `./` in between.
fn join(directory: &Path, path: &Path) -> PathBuf {
    let components = path.components().filter(|part| *part != Component::CurDir);
    directory.join(components.collect::<PathBuf>())
}
