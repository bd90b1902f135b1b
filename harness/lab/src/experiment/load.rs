//! The context of an experiment file: its defaults, the files it refers to, and error locations.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use swelkie_nodes::Registry;
use swelkie_protocol::diagnostic::{Diagnostic, Source, Span};
use swelkie_protocol::text::encoding;

use super::file::Block;

/// The context in which the blocks of one experiment are expanded.
#[derive(Default)]
pub(crate) struct Loader {
    /// The experiment file, or `None` if the experiment comes from the command line.
    source: Option<Source>,
    /// The directory that paths in the experiment are relative to.
    directory: PathBuf,
    /// The `[defaults]` block.
    pub(super) defaults: Block,
    /// The strategies that the experiment can name.
    pub(super) registry: Registry,
    /// The files read so far. A file may be a pipe, so it is read only once.
    files: RefCell<BTreeMap<PathBuf, String>>,
}

impl Loader {
    /// Creates a loader for the experiment file at `path`.
    pub(super) fn new(path: &Path, source: Source, defaults: Block, registry: &Registry) -> Loader {
        Loader {
            source: Some(source),
            directory: path.parent().map(Path::to_owned).unwrap_or_default(),
            defaults,
            ..Loader::for_command_line(registry)
        }
    }

    /// Creates a loader for an experiment that has no file.
    pub(super) fn for_command_line(registry: &Registry) -> Loader {
        Loader {
            registry: registry.clone(),
            ..Loader::default()
        }
    }

    /// Returns the path of a file that the experiment refers to.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Reads a file, unless it was read before.
    pub(super) fn read(&self, path: &Path) -> io::Result<String> {
        let mut files = self.files.borrow_mut();
        if !files.contains_key(path) {
            files.insert(path.to_owned(), encoding::read_file(path)?);
        }
        Ok(files[path].clone())
    }

    /// Creates an error that points at `span` in the experiment file, if there is one.
    pub(super) fn error(&self, span: Span, message: impl Into<String>) -> Diagnostic {
        match &self.source {
            Some(source) => source.error(span, message),
            None => Diagnostic::error(message),
        }
    }

    /// Returns a hint that names the block at `block`, if it inherits `value` from `[defaults]`.
    pub(super) fn inheritance_hint(&self, value: &Span, block: &Span) -> Option<String> {
        let source = self.source.as_ref()?;
        let is_inherited = self
            .defaults
            .axes(&self.defaults)
            .iter()
            .flat_map(|(_, values)| values.as_slice())
            .any(|default| default.span() == *value);
        if !is_inherited {
            return None;
        }

        let line = source.text()[..block.start].matches('\n').count() + 1;
        Some(format!("the block at line {line} inherits this value"))
    }
}
