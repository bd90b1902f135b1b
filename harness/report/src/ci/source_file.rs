//! Finds the file of the user's repository to which a CI system should attach a result.

use std::io::Read as _;
use std::path::Path;

use swelkie_store::regular_file;
use swelkie_store::report::Report;

/// The number of bytes in which a binary file is expected to have a zero, as in Git.
const SAMPLE_BYTES: u64 = 8000;

/// Returns the script that a run tested, relative to the root of its Git repository.
///
/// The script is the node's program or, as in `--bin python3 -- node.py`, one of its arguments.
/// Returns `None` if none of them is a text file in the repository. A compiled program does not
/// count, because it is built by the job and has no page to link to.
pub(super) fn of_run(report: &Report) -> Option<String> {
    let spec = &report.spec;
    let directory = report.run.working_directory.as_ref()?.canonicalize().ok()?;
    let root = directory
        .ancestors()
        .find(|ancestor| ancestor.join(".git").exists())?;

    let programs = spec.server().iter().chain(spec.bin());
    let programs = programs.map(|program| program.path.as_path());
    programs
        .chain(spec.args().iter().map(Path::new))
        .find_map(|path| {
            let path = directory.join(path).canonicalize().ok()?;
            let relative = path.strip_prefix(root).ok()?.to_str()?;
            is_text(&path).then(|| relative.to_owned())
        })
}

fn is_text(path: &Path) -> bool {
    let mut sample = Vec::new();
    regular_file::open(path)
        .and_then(|file| file.take(SAMPLE_BYTES).read_to_end(&mut sample))
        .is_ok_and(|_| !sample.contains(&0))
}
