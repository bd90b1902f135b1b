//! Finds the inputs that differ between a stored run and its replay.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use swelkie_engine::RecoveryKind;
use swelkie_store::report::{FileChange, HostInputs, Report, RunInfo, VirtualTime};

/// An input that may explain why a replay differs. It is displayed as a clause, which is not escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangedInput {
    /// The program, argument or initial data at this path has other contents.
    File(String),
    /// Only the replay had the input at this path.
    NewFile(String),
    /// Only the stored run had the input at this path.
    MissingFile(String),
    /// An input has the same contents, but another path.
    MovedFile {
        /// The path in the stored run.
        from: String,
        /// The path in the replay.
        to: String,
    },
    /// The stored run has written to this path outside its directories, before the replay started.
    LeftBehind(String),
    /// Only the replay has written to this path outside its directories.
    WrittenByReplay(String),
    /// The nodes saw the files of the run at different paths.
    RunDirectory {
        /// The path in the stored run.
        stored: PathBuf,
        /// The path in the replay.
        replayed: PathBuf,
    },
    /// The inherited variable with this name has another value, or is set in only one run.
    Variable(String),
    /// The variable with this name may have changed. Its value may be a secret and is not recorded, so
    /// the values in the two runs cannot be compared.
    UnrecordedVariable(String),
    /// The nodes saw different CPUs. `None` is the simulated one.
    Cpu {
        /// The model in the stored run.
        stored: Option<String>,
        /// The model in the replay.
        replayed: Option<String>,
    },
    /// The stored run had this release of Linux.
    Kernel(String),
    /// The stored run had the user with this ID.
    User(u32),
    /// The stored run had this version of Swelkie.
    Swelkie(String),
    /// The stored run had Maelstrom's timing, from a Swelkie that reproduced less of it.
    MaelstromTiming,
    /// The stored run had a limit, from a Swelkie in which such a limit chose other times for reads.
    RecoveryReads,
}

impl fmt::Display for ChangedInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{path} has been modified or replaced"),
            Self::NewFile(path) => write!(f, "the stored run did not have {path}"),
            Self::MissingFile(path) => write!(f, "only the stored run had {path}"),
            Self::MovedFile { from, to } => {
                write!(f, "{to} is unchanged, but had another path: {from}")
            }
            Self::LeftBehind(path) => write!(f, "the stored run left {path} behind on the host"),
            Self::WrittenByReplay(path) => write!(f, "only the replay wrote to {path} on the host"),
            Self::RunDirectory { stored, replayed } => write!(
                f,
                "the nodes' directories were in {}, and are now in {}",
                stored.display(),
                replayed.display()
            ),
            Self::Variable(name) => write!(f, "the variable {name} has changed"),
            Self::UnrecordedVariable(name) => write!(
                f,
                "the variable {name} may have changed: its value is not recorded"
            ),
            Self::Cpu { stored, replayed } => write!(
                f,
                "the nodes saw {}, and now see {}",
                describe_cpu(stored.as_deref()),
                describe_cpu(replayed.as_deref())
            ),
            Self::Kernel(release) => write!(f, "the stored run had Linux {release}"),
            Self::User(id) => write!(f, "the stored run had another user (ID {id})"),
            Self::Swelkie(version) => write!(f, "the stored run had Swelkie {version}"),
            Self::MaelstromTiming => f.write_str(
                "an earlier Swelkie made the stored run, and started the nodes at other times under \
                 --maelstrom-timing",
            ),
            Self::RecoveryReads => f.write_str(
                "an earlier Swelkie made the stored run, and read at other times during the \
                 recovery of a test with this limit",
            ),
        }
    }
}

fn describe_cpu(model: Option<&str>) -> String {
    match model {
        Some(model) => format!("their host's CPU ({model})"),
        None => "the simulated CPU".to_owned(),
    }
}

/// Returns the inputs of `replayed` that differ from those of `stored`, or may do so.
#[must_use]
pub fn changed_inputs(stored: &RunInfo, replayed: &RunInfo) -> Vec<ChangedInput> {
    let mut changes = Vec::new();
    if let (Some(stored), Some(replayed)) = (&stored.inputs, &replayed.inputs) {
        changes.extend(changed_files(&stored.files, &replayed.files));
        changes.extend(changed_host(stored, replayed));
    }
    if let (Some(stored), Some(replayed)) = (&stored.virtual_time, &replayed.virtual_time) {
        changes.extend(changed_surroundings(stored, replayed));
    }
    if stored.swelkie != replayed.swelkie {
        changes.push(ChangedInput::Swelkie(stored.swelkie.clone()));
    }
    changes
}

/// Returns the changes in Swelkie itself that make a replay of the `stored` run differ.
#[must_use]
pub fn changed_rules(stored: &Report) -> Vec<ChangedInput> {
    let mut changes = Vec::new();
    if stored.metrics_version < 3 && stored.spec.maelstrom_timing == Some(true) {
        changes.push(ChangedInput::MaelstromTiming);
    }
    if stored.metrics_version == 0 && stored.spec.recovery().kind == RecoveryKind::Frequent {
        changes.push(ChangedInput::RecoveryReads);
    }
    changes
}

/// Compares the digests of the runs' files, which are given by path.
fn changed_files(
    stored: &BTreeMap<String, String>,
    replayed: &BTreeMap<String, String>,
) -> Vec<ChangedInput> {
    let mut unmatched: Vec<&String> = stored
        .keys()
        .filter(|path| !replayed.contains_key(*path))
        .collect();

    let mut changes = Vec::new();
    for (path, digest) in replayed {
        if let Some(recorded) = stored.get(path) {
            if recorded != digest {
                changes.push(ChangedInput::File(path.clone()));
            }
            continue;
        }

        // The file may have moved to another checkout, so look for a stored file with the same
        // contents, or else with the same name.
        let name = Path::new(path).file_name();
        let same_contents = unmatched.iter().position(|old| stored[*old] == *digest);
        let same_name = unmatched
            .iter()
            .position(|old| Path::new(old).file_name() == name);
        changes.push(match (same_contents, same_name) {
            (Some(index), _) => ChangedInput::MovedFile {
                from: unmatched.remove(index).clone(),
                to: path.clone(),
            },
            (None, Some(index)) => {
                unmatched.remove(index);
                ChangedInput::File(path.clone())
            }
            (None, None) => ChangedInput::NewFile(path.clone()),
        });
    }

    changes.extend(
        unmatched
            .into_iter()
            .cloned()
            .map(ChangedInput::MissingFile),
    );
    changes
}

fn changed_host(stored: &HostInputs, replayed: &HostInputs) -> Vec<ChangedInput> {
    let mut changes = Vec::new();

    let names: BTreeSet<&String> = stored
        .variables
        .keys()
        .chain(replayed.variables.keys())
        .collect();
    for name in names {
        match (stored.variables.get(name), replayed.variables.get(name)) {
            (Some(None), Some(None)) => {
                changes.push(ChangedInput::UnrecordedVariable(name.clone()));
            }
            (before, after) if before != after => {
                changes.push(ChangedInput::Variable(name.clone()));
            }
            _ => {}
        }
    }

    if stored.visible_cpu != replayed.visible_cpu {
        changes.push(ChangedInput::Cpu {
            stored: stored.visible_cpu.clone(),
            replayed: replayed.visible_cpu.clone(),
        });
    }
    if stored.kernel != replayed.kernel {
        changes.push(ChangedInput::Kernel(stored.kernel.clone()));
    }
    if stored.user != replayed.user {
        changes.push(ChangedInput::User(stored.user));
    }
    changes
}

/// Compares the directories of the runs, and the files that they have written elsewhere.
fn changed_surroundings(stored: &VirtualTime, replayed: &VirtualTime) -> Vec<ChangedInput> {
    let mut changes = Vec::new();

    // A file that the stored run left behind may have affected the replay. Skip a file that the
    // replay had to create again, or that does not exist on this host.
    for path in stored.left_behind.keys() {
        let was_created_again = replayed.left_behind.get(path) == Some(&FileChange::Created);
        if !was_created_again && Path::new(path).symlink_metadata().is_ok() {
            changes.push(ChangedInput::LeftBehind(path.clone()));
        }
    }
    for (path, change) in &replayed.left_behind {
        let mut known = stored.left_behind.keys();
        let is_known = known.any(|known| Path::new(path).starts_with(known));
        let was_found_by_stored_run = *change == FileChange::Created
            && stored.left_behind.get(path) == Some(&FileChange::Modified);
        if was_found_by_stored_run {
            changes.push(ChangedInput::MissingFile(path.clone()));
        } else if !is_known && stored.left_behind.len() < VirtualTime::MAX_LEFT_BEHIND {
            changes.push(ChangedInput::WrittenByReplay(path.clone()));
        }
    }

    if stored.run_directory != replayed.run_directory {
        changes.push(ChangedInput::RunDirectory {
            stored: stored.run_directory.clone(),
            replayed: replayed.run_directory.clone(),
        });
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(digests: &[(&str, &str)]) -> BTreeMap<String, String> {
        digests
            .iter()
            .map(|&(path, digest)| (path.to_owned(), digest.to_owned()))
            .collect()
    }

    #[test]
    fn files_of_another_checkout_are_compared_by_content() {
        let stored = files(&[
            ("/bin/sh", "0"),
            ("/ci/a", "1"),
            ("/ci/b", "2"),
            ("/ci/c", "3"),
        ]);
        let replayed = files(&[
            ("/bin/sh", "0"),
            ("/me/a", "1"),
            ("/me/b", "4"),
            ("/me/d", "5"),
        ]);
        assert_eq!(
            changed_files(&stored, &replayed),
            [
                ChangedInput::MovedFile {
                    from: "/ci/a".to_owned(),
                    to: "/me/a".to_owned()
                },
                ChangedInput::File("/me/b".to_owned()),
                ChangedInput::NewFile("/me/d".to_owned()),
                ChangedInput::MissingFile("/ci/c".to_owned()),
            ]
        );
    }

    #[test]
    fn properties_of_the_host_are_compared() {
        let stored = HostInputs {
            kernel: "6.8".to_owned(),
            ..HostInputs::default()
        };
        let replayed = HostInputs {
            kernel: "6.12".to_owned(),
            visible_cpu: Some("x86_64 EPYC".to_owned()),
            ..HostInputs::default()
        };
        let changes = changed_host(&stored, &replayed);
        assert_eq!(
            changes.iter().map(ToString::to_string).collect::<Vec<_>>(),
            [
                "the nodes saw the simulated CPU, and now see their host's CPU (x86_64 EPYC)",
                "the stored run had Linux 6.8"
            ]
        );
    }
}
