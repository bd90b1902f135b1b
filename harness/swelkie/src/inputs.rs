//! The store's copies of input files.
//!
//! An input may be a pipe, or may be edited later. Each run therefore saves its inputs, and its
//! stored specification and reproduce command name those copies.

use std::path::Path;
use std::{fs, io};

use swelkie_protocol::Seed;
use swelkie_spec::{Faults, InputFile, RunSpec, TopologyChoice};
use swelkie_store::import::INPUTS;
use swelkie_store::{output, regular_file};

/// The copies of the inputs of one run, which have not necessarily been written yet.
pub(crate) struct StoredInputs {
    /// The specification, with each input replaced by its copy.
    pub spec: RunSpec,
    copies: Vec<InputFile>,
}

impl StoredInputs {
    /// Chooses the paths of the copies. Skips unreadable inputs, which planning reports.
    pub(crate) fn new(original: &RunSpec) -> StoredInputs {
        let mut spec = original.clone();
        let mut copies = Vec::new();
        if spec.no_store() {
            return StoredInputs { spec, copies };
        }
        let store = original.store();

        let schedule = match &original.faults {
            Some(Faults::File(file)) => file.text().ok().map(Into::into),
            Some(Faults::Schedule(schedule)) => Some(schedule.text()),
            None => None,
        };
        if let Some(text) = schedule {
            let copy = copy_in(store, "faults.toml", &text);
            spec.faults = Some(Faults::File(copy.clone()));
            copies.push(copy);
        }

        if let Some(TopologyChoice::File(file)) = &mut spec.topology
            && let Ok(text) = file.text()
        {
            *file = copy_in(store, "topology.json", text);
            copies.push(file.clone());
        }

        if let Some(list) = &mut spec.nodes_file
            && let Ok(text) = list.file.text()
        {
            list.file = copy_in(store, "nodes.txt", text);
            copies.push(list.file.clone());
        }
        StoredInputs { spec, copies }
    }

    /// Writes each copy unless it is already intact.
    pub(crate) fn save(&self) -> io::Result<()> {
        for copy in &self.copies {
            let path = copy.path();
            let text = copy.text().expect("a copy is in memory");
            save_copy(path, text).map_err(|error| output::cannot_write(path, &error))?;
        }
        Ok(())
    }
}

/// Returns the file `<store>/inputs/<digest>/<name>`. Runs with identical inputs share one copy.
fn copy_in(store: &Path, name: &str, text: &str) -> InputFile {
    let digest = Seed(0).child(text).0;
    InputFile::from_text(store.join(format!("{INPUTS}/{digest:016x}/{name}")), text)
}

fn save_copy(path: &Path, text: &str) -> io::Result<()> {
    match regular_file::read(path) {
        Ok(stored) if stored == text.as_bytes() => return Ok(()),
        // The user has edited the copy, which a `reproduce` command names. Restore it, because
        // stored runs depend on it, but keep the edit beside it.
        Ok(edited) => {
            let extension = path.extension().unwrap_or_default();
            let beside = path.with_file_name("edited").with_extension(extension);
            output::write_keeping_earlier(&beside, edited)?;
        }
        Err(_) => {}
    }

    fs::create_dir_all(path.parent().expect("the path is inside the store"))?;
    regular_file::replace(path, text)
}
