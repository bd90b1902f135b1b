//! The command line and environment of a node.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use swelkie_engine::IncarnationId;
use swelkie_protocol::{NodeId, Seed};

use super::antithesis;
use crate::supervisor::Spawn;
use crate::trace::Trace;

/// The environment variable that names the node's data directory, which persists across restarts.
pub const DATA: &str = "SWELKIE_DATA";
/// The environment variable that holds the node's random seed, which differs per incarnation.
pub const SEED: &str = "SWELKIE_SEED";

/// The environment variable that names a directory shared by all nodes. It is initially empty.
pub const SHARED: &str = "SWELKIE_SHARED";

/// The paths that are passed to a node in its environment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodePaths<'a> {
    /// The node's data directory.
    pub data_dir: &'a Path,
    /// The directory shared by all nodes.
    pub shared_dir: &'a Path,
    /// The file for the records of an Antithesis SDK, unless the node inherits another one.
    pub antithesis_file: Option<&'a Path>,
    /// The destination of the node's spans, if tracing is enabled.
    pub trace: Option<&'a Trace>,
}

/// The command line, environment and working directory of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeCommand {
    /// The absolute path of the executable. See [`resolve_program`](super::resolve_program).
    pub program: PathBuf,
    /// The name that the program sees as `argv[0]`, if that is not `program`. It has no effect if
    /// there is a wrapper.
    pub arg0: Option<PathBuf>,
    /// The arguments, excluding the program name.
    pub args: Vec<OsString>,
    /// Variables to set in addition to those that the node inherits.
    pub env: Vec<(OsString, OsString)>,
    /// The absolute path of the working directory. Defaults to the node's data directory.
    pub cwd: Option<PathBuf>,
    /// The directory whose contents a new or wiped data directory starts with.
    pub initial_data: Option<PathBuf>,
    /// `true` to set `HOME` to the node's data directory.
    pub home: bool,
    /// A wrapper command such as `strace -f`, or empty for none. The first element must be an
    /// absolute path.
    pub wrap: Vec<OsString>,
}

impl NodeCommand {
    /// Returns the wrapper, the program and its arguments. The first word is what is executed.
    #[must_use]
    pub fn words(&self) -> Vec<OsString> {
        let mut words = self.wrap.clone();
        words.push(self.program.clone().into());
        words.extend(self.args.iter().cloned());
        words
    }

    /// Returns the `argv[0]` of the process that is executed.
    #[must_use]
    pub fn arg0(&self) -> &OsStr {
        match self.wrap.first() {
            Some(wrapper) => wrapper,
            None => self.arg0.as_ref().unwrap_or(&self.program).as_os_str(),
        }
    }

    /// Builds the supervisor request that starts one incarnation of a node.
    pub(crate) fn spawn_request(
        &self,
        incarnation_id: IncarnationId,
        name: &NodeId,
        paths: NodePaths,
        run_seed: Seed,
    ) -> Spawn {
        let mut argv = self.words();

        let seed = node_seed(run_seed, name, incarnation_id.incarnation);
        let mut env = vec![
            (SEED.into(), seed.0.to_string().into()),
            (DATA.into(), paths.data_dir.into()),
            (SHARED.into(), paths.shared_dir.into()),
        ];
        if let Some(trace) = paths.trace {
            env.push(trace.variable(&name.file_name(), incarnation_id.incarnation));
        }
        if let Some(file) = paths.antithesis_file {
            env.push((antithesis::VARIABLE.into(), file.into()));
        }
        if self.home {
            env.push(("HOME".into(), paths.data_dir.into()));
        }
        // The user's variables come last, so they override those set by the harness.
        env.extend(self.env.iter().cloned());

        Spawn {
            incarnation_id,
            boot: 0,
            name: name.as_str().to_owned(),
            program: argv.remove(0),
            arg0: self.arg0().to_owned(),
            args: argv,
            env,
            cwd: self.cwd.as_deref().unwrap_or(paths.data_dir).to_owned(),
        }
    }
}

/// Derives the seed of one incarnation of a node from the seed of the run.
#[must_use]
pub fn node_seed(run_seed: Seed, name: &NodeId, incarnation: u32) -> Seed {
    run_seed
        .child("node")
        .child(name.as_str())
        .child(&incarnation.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn applies_wrapper_and_environment_overrides() {
        let command = NodeCommand {
            program: "/bin/node".into(),
            args: vec!["-v".into()],
            env: vec![("HOME".into(), "/mine".into())],
            home: true,
            wrap: vec!["/bin/strace".into(), "-f".into()],
            ..NodeCommand::default()
        };
        let incarnation_id = IncarnationId {
            process: swelkie_engine::ProcessId(0),
            incarnation: 2,
        };
        let paths = NodePaths {
            data_dir: Path::new("/data"),
            shared_dir: Path::new("/shared"),
            antithesis_file: None,
            trace: None,
        };
        let spawn = command.spawn_request(incarnation_id, &"n0".into(), paths, Seed(7));
        assert_eq!(spawn.program, "/bin/strace");
        assert_eq!(spawn.args, ["-f", "/bin/node", "-v"]);
        assert_eq!(spawn.cwd, Path::new("/data"));
        let last_home = spawn
            .env
            .iter()
            .rev()
            .find(|(name, _)| name == "HOME")
            .unwrap();
        assert_eq!(last_home.1, "/mine");
    }

    #[test]
    fn seed_differs_per_node_and_incarnation() {
        let seed = |name: &str, incarnation| node_seed(Seed(7), &name.into(), incarnation).0;
        assert_eq!(seed("n0", 0), seed("n0", 0));
        assert_ne!(seed("n0", 0), seed("n0", 1));
        assert_ne!(seed("n0", 0), seed("n1", 0));
    }
}
