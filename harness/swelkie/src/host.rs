//! Records the inputs that a run gets from its host, such as program files, environment variables
//! and the kernel's version. If a replay differs from the run, this record helps to explain why.

use std::collections::{BTreeMap, BTreeSet};
use std::env::consts::{ARCH, OS};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use crc32fast::Hasher;
use swelkie_drivers::programs::NodeCommand;
use swelkie_drivers::traced;
use swelkie_spec::Keep;
use swelkie_store::report::HostInputs;
use swelkie_store::sparse;

use crate::plan::{Nodes, Resolved, passed_variables};

/// Returns a description such as `linux x86_64, 2 cores`.
pub(crate) fn description() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!("{OS} {ARCH}, {cores} cores")
}

/// Returns the inputs that simulated programs get from the host, or `None` if there are no such
/// programs.
pub(crate) fn inputs(resolved: &Resolved) -> Option<HostInputs> {
    let spec = &resolved.spec;
    let (true, Nodes::Processes(_)) = (spec.sim(), &resolved.nodes) else {
        return None;
    };

    let passed = passed_variables(spec)
        .filter(|name| std::env::var_os(name).is_some())
        .map(|name| name.to_string_lossy().into_owned())
        .collect();

    // Hash the input files only if the run may keep its records. Other runs, such as the trials of
    // a search, are never compared with a replay.
    let mut files = BTreeMap::new();
    if !spec.no_store() && spec.keep() != Keep::None {
        for path in input_paths(resolved) {
            if let Ok(digest) = digest(&path) {
                files.insert(path.to_string_lossy().into_owned(), digest);
            }
        }
    }

    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    Some(HostInputs {
        files,
        user: rustix::process::geteuid().as_raw(),
        kernel: kernel.trim().to_owned(),
        visible_cpu: (!traced::cpu_limits().is_empty()).then(cpu_model),
        ..resolved.harness.environment.record(&passed)
    })
}

/// Returns the programs, the files that their arguments name, and the initial data.
fn input_paths(resolved: &Resolved) -> BTreeSet<PathBuf> {
    let mut paths = BTreeSet::new();
    for command in resolved.commands() {
        paths.extend(command.initial_data.clone());

        for file in named_files(command) {
            paths.insert(file.to_owned());
            // Python's cached bytecode is an input too. A simulation writes none, but it reads what
            // live runs have cached, and a checkout in CI lacks that cache.
            if file.extension().is_some_and(|extension| extension == "py") {
                paths.insert(file.with_file_name("__pycache__"));
            }
        }
    }
    paths
}

/// Iterates over the program of `command`, and the files that its wrapper and arguments name.
pub(crate) fn named_files(command: &NodeCommand) -> impl Iterator<Item = &Path> {
    // Ignore relative words. Planning has made the programs absolute, and also each argument of a
    // node that looks like a path and names a file.
    let words = command.wrap.iter().chain(&command.args).map(Path::new);
    words
        .chain([command.program.as_path()])
        .filter(|word| word.is_absolute() && word.is_file())
}

/// Returns a digest of the contents of a file, or of the names and contents below a directory.
///
/// The digest only has to notice edits, so a fast checksum is good enough.
pub(crate) fn digest(path: &Path) -> io::Result<String> {
    let mut hasher = Hasher::new();
    hash_tree(&path.canonicalize()?, &mut hasher)?;
    Ok(format!("{:08x}", hasher.finalize()))
}

fn hash_tree(path: &Path, hasher: &mut Hasher) -> io::Result<()> {
    let metadata = path.symlink_metadata()?;
    if metadata.is_symlink() {
        hasher.update(path.read_link()?.as_os_str().as_encoded_bytes());
    } else if metadata.is_file() {
        hasher.update(&metadata.len().to_le_bytes());
        sparse::for_each_block(&File::open(path)?, |range, data| {
            hasher.update(&range.start.to_le_bytes());
            hasher.update(data);
            Ok(())
        })?;
    } else if metadata.is_dir() {
        let names = path.read_dir()?.map(|entry| Ok(entry?.file_name()));
        for name in names.collect::<io::Result<BTreeSet<_>>>()? {
            hasher.update(name.as_encoded_bytes());
            hash_tree(&path.join(name), hasher)?;
        }
        hasher.update(b"/");
    }
    Ok(())
}

/// Returns the architecture and the model of the CPU, such as `x86_64 AMD EPYC 7763`.
fn cpu_model() -> String {
    // The first field exists on x86-64, and the second one on aarch64.
    const FIELDS: [&str; 2] = ["model name", "CPU part"];

    let info = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = info
        .lines()
        .filter_map(|line| line.split_once(':'))
        .find(|(name, _)| FIELDS.contains(&name.trim()));
    match model {
        Some((_, model)) => format!("{ARCH} {}", model.trim()),
        None => ARCH.to_owned(),
    }
}
