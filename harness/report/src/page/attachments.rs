//! The files that are saved beside a page.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use maud::{Html, html};
use swelkie_store::output::{OutputFile, OutputKind};
use swelkie_store::paths::slug;
use swelkie_store::regular_file;

/// The file that has what the command of a page would have printed with `--json`.
pub const JSON: &str = "output.json";
/// The file that names the runs of a page's command, one on each line.
pub(crate) const RUNS: &str = "runs.txt";

/// The data that belongs to a page.
#[derive(Clone, Debug, Default)]
pub struct Attachments {
    /// The name, the kind and the contents of each file that the page links to.
    files: Vec<(String, OutputKind, Vec<u8>)>,
    /// The results directory that gets a copy of each file that is replaced or removed.
    store: Option<PathBuf>,
}

impl Attachments {
    /// Keeps a copy in the results directory `store` of each file that is replaced or removed. Use
    /// this if the page's directory is not new.
    #[must_use]
    pub fn keeping_copies(mut self, store: &Path) -> Attachments {
        self.store = Some(store.to_owned());
        self
    }

    /// Adds a file.
    pub fn add(&mut self, name: &str, kind: OutputKind, contents: impl Into<Vec<u8>>) {
        self.files.push((name.to_owned(), kind, contents.into()));
    }

    /// Adds a chart, in a file that is named after its `title`.
    pub fn add_chart(&mut self, title: &str, svg: Html) {
        let stem = slug(&title.to_lowercase());
        let mut name = format!("{stem}.svg");
        for number in 2.. {
            if self.files.iter().all(|(taken, ..)| *taken != name) {
                break;
            }
            name = format!("{stem}-{number}.svg");
        }
        self.add(&name, OutputKind::Chart, svg.into_string());
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.files.iter().map(|(name, ..)| name.clone()).collect()
    }

    /// Writes the files. Removes the charts among the `earlier` files of `directory`, whose figures
    /// would otherwise pass for current ones.
    pub(super) fn save(&self, directory: &Path, earlier: &[String]) -> io::Result<()> {
        let output = |path: &Path, kind| {
            OutputFile::in_store(path, kind).map(|file| file.keeping_copies(self.store.as_deref()))
        };

        // Check all files first, so that a refusal leaves every one as it is.
        let mut files = Vec::new();
        for (name, kind, contents) in &self.files {
            files.push((output(&directory.join(name), *kind)?, contents));
        }
        for (file, contents) in files {
            file.write(contents)?;
        }

        // Look for the names in the directory, because they come from a file and may lead anywhere.
        let current = self.names();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_outdated = earlier.contains(&name) && !current.contains(&name);
            if is_outdated
                && name.ends_with(".svg")
                && let Ok(chart) = output(&entry.path(), OutputKind::Chart)
            {
                chart.remove()?;
            }
        }
        Ok(())
    }

    pub(super) fn links(&self) -> Html {
        html! {
            @if !self.files.is_empty() {
                p #files { "Files:" @for (name, ..) in &self.files { " " a href=(name) { (name) } } }
            }
        }
    }
}

/// Stores the `names` of the runs that belong to the page in `directory`.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn save_runs(directory: &Path, names: &BTreeSet<String>) -> io::Result<()> {
    let lines = names.iter().flat_map(|name| [name, "\n"]);
    regular_file::write(&directory.join(RUNS), String::from_iter(lines))
}

/// Returns a saved `page` without its links to other files, which would be broken in a copy.
///
/// Text on a page cannot be mistaken for this markup, because its quotes are escaped.
#[must_use]
pub fn without_links(page: &str) -> String {
    let mut copy = page.to_owned();
    for (start, end) in [(r#"<p id="files">"#, "</p>"), (r#" href="../"#, "\"")] {
        let mut parts = copy.split(start);
        let first = parts.next().unwrap_or_default();
        let others = parts.map(|part| part.split_once(end).map_or(part, |(_, rest)| rest));
        copy = [first].into_iter().chain(others).collect();
    }
    copy
}
