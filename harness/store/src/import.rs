//! Copies a run from one store into another.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::layout::RESULTS;
use crate::{regular_file, tree};

/// The directory of a store that has the copies of its runs' input files, each under its digest.
pub const INPUTS: &str = "inputs";

/// Copies the run in `directory` into `store`, along with the inputs that a replay needs. Returns
/// the directory of the copy.
///
/// The copy has the name of the original, with a number at its end if another run has that name. If
/// `store` already has this run, the function returns its directory instead.
///
/// # Errors
/// Returns an error if the run cannot be read, or the copy cannot be written.
pub fn import_run(directory: &Path, store: &Path) -> io::Result<PathBuf> {
    let results = regular_file::read(&directory.join(RESULTS))?;
    let source_store = directory
        .ancestors()
        .nth(2)
        .ok_or(io::ErrorKind::InvalidInput)?;
    let name = directory
        .strip_prefix(source_store)
        .map_err(io::Error::other)?;

    // The directory is missing if no run had an input file.
    for input in fs::read_dir(source_store.join(INPUTS))
        .into_iter()
        .flatten()
    {
        let input = input?;
        let target = store.join(INPUTS).join(input.file_name());
        if !target.exists() {
            copy_whole(&input.path(), &target)?;
        }
    }

    let mut target = store.join(name);
    let mut number = 1;
    while target.symlink_metadata().is_ok() {
        if regular_file::read(&target.join(RESULTS)).is_ok_and(|other| other == results) {
            return Ok(target);
        }
        number += 1;
        target = store.join(format!("{}-{number}", name.display()));
    }
    copy_whole(directory, &target)?;
    Ok(target)
}

/// Copies a tree and then renames the copy to `target`, so that a later import never accepts a part.
fn copy_whole(source: &Path, target: &Path) -> io::Result<()> {
    let parent = target.parent().expect("the target is inside the store");
    fs::create_dir_all(parent)?;
    let staging = tempfile::tempdir_in(parent)?;
    let copy = staging.path().join("copy");
    tree::copy_tree(source, &copy)?;
    fs::rename(copy, target)
}
