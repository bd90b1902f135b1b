//! Warns after a test if the program is older than its sources, because the user may have forgotten
//! to rebuild it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::SystemTime;

use swelkie::RunSpec;
use swelkie_report::shell::quote;
use swelkie_store::paths::relative_to_current_dir;

use crate::terminal;

const C_EXTENSIONS: &[&str] = &["c", "cc", "cpp", "h", "hpp"];

/// The files that mark the root of a project, with the extensions of its sources. `Cargo.toml` is
/// not needed here, because Cargo writes a list of the sources beside each binary.
const MANIFESTS: [(&str, &[&str]); 4] = [
    ("go.mod", &["go"]),
    ("build.zig", &["zig"]),
    ("CMakeLists.txt", C_EXTENSIONS),
    ("Makefile", C_EXTENSIONS),
];

/// The number of directory levels that are searched for sources. The limit avoids searching all of
/// a deep and large directory, such as the store.
const MAX_DEPTH: usize = 3;

/// Warns about each program of `specs` that is older than one of its sources.
///
/// Only the first call can warn, because `--shrink` runs the same programs again.
pub(crate) fn warn_if_outdated<'a>(specs: impl IntoIterator<Item = &'a RunSpec>) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        // A server is left out, because it is rarely built from the sources around it.
        let mut programs = BTreeSet::new();
        for spec in specs {
            programs.extend(spec.bin().iter().map(|bin| bin.path.as_path()));
            programs.extend(spec.client.as_deref());
        }
        for program in programs {
            if let Some(source) = newer_source(program) {
                terminal::warn(&format!(
                    "{} is newer than {}; did you forget to rebuild?",
                    quote(relative_to_current_dir(&source)),
                    quote(relative_to_current_dir(program))
                ));
            }
        }
    });
}

/// Returns the newest source of a compiled `program`, if that has changed since the build.
fn newer_source(program: &Path) -> Option<PathBuf> {
    let program = program.canonicalize().ok()?;
    let built = modified(&program)?;
    let mut magic = [0; 2];
    File::open(&program).ok()?.read_exact(&mut magic).ok()?;
    if magic == *b"#!" {
        return None;
    }

    let sources = listed_sources(&program).or_else(|| project_sources(&program))?;
    let (changed, newest) = sources
        .into_iter()
        .filter_map(|source| Some((modified(&source)?, source)))
        .max()?;
    (changed > built).then_some(newest)
}

/// Returns the time of the last change, or `None` if `path` is not a regular file.
fn modified(path: &Path) -> Option<SystemTime> {
    let metadata = path.metadata().ok().filter(fs::Metadata::is_file)?;
    metadata.modified().ok()
}

/// Reads the rule in Make's syntax that Cargo writes beside a `program`.
fn listed_sources(program: &Path) -> Option<Vec<PathBuf>> {
    let rule = fs::read_to_string(program.with_extension("d")).ok()?;
    let (_target, prerequisites) = rule.split_once(": ")?;
    let sources = shlex::split(prerequisites)?;
    Some(sources.into_iter().map(PathBuf::from).collect())
}

/// Finds the sources of the project that has `program` in its root, or in a directory such as `bin`.
fn project_sources(program: &Path) -> Option<Vec<PathBuf>> {
    for root in program.ancestors().skip(1).take(2) {
        for (manifest, extensions) in MANIFESTS {
            if root.join(manifest).is_file() {
                let mut sources = Vec::new();
                collect_sources(root, extensions, MAX_DEPTH, &mut sources);
                return Some(sources);
            }
        }
    }
    None
}

fn collect_sources(directory: &Path, extensions: &[&str], depth: usize, found: &mut Vec<PathBuf>) {
    for entry in directory.read_dir().into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || name.ends_with("_test.go") {
            continue;
        }

        let path = entry.path();
        let extension = path.extension().unwrap_or_default();
        if extensions.iter().any(|known| extension == *known) {
            found.push(path);
        } else if depth > 1 && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            collect_sources(&path, extensions, depth - 1, found);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Writes a file whose time of modification is `second`.
    fn write(root: &Path, name: &str, contents: &str, second: u64) -> PathBuf {
        let path = root.canonicalize().unwrap().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, contents).unwrap();
        let time = SystemTime::UNIX_EPOCH + Duration::from_secs(second);
        File::open(&path).unwrap().set_modified(time).unwrap();
        path
    }

    #[test]
    fn only_the_sources_that_cargo_lists_count() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let main = write(root, "my node/src/main.rs", "", 1);
        let program = write(root, "my node/target/debug/node", "binary", 2);
        let rule = format!("node: {}\n", main.to_str().unwrap().replace(' ', "\\ "));
        write(root, "my node/target/debug/node.d", &rule, 2);

        write(root, "my node/src/bin/other.rs", "", 3);
        assert_eq!(newer_source(&program), None);
        write(root, "my node/src/main.rs", "", 3);
        assert_eq!(newer_source(&program), Some(main));
    }

    #[test]
    fn sources_of_a_module_count_for_its_binaries_but_not_for_scripts() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        write(root, "go.mod", "", 1);
        let program = write(root, "bin/node", "binary", 2);
        let script = write(root, "run.sh", "#!/bin/sh", 2);

        write(root, "main_test.go", "", 3);
        write(root, "suite.toml", "", 3);
        assert_eq!(newer_source(&program), None);
        let source = write(root, "gossip/retry.go", "", 3);
        assert_eq!(newer_source(&program), Some(source));
        assert_eq!(newer_source(&script), None);
    }
}
