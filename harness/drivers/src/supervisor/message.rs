//! The messages between the harness and the supervisor. Each message is one JSON value.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use swelkie_engine::{Exit, IncarnationId};

/// A request to start a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Spawn {
    /// The incarnation to start.
    pub incarnation_id: IncarnationId,
    /// The number of power failures that a traced node has had. Each empties its `/run` and `/dev/shm`.
    pub boot: u32,
    /// The node's id, which is set in the environment to identify its descendants.
    pub name: String,
    /// The absolute path of the executable.
    #[serde(with = "os_string")]
    pub program: OsString,
    /// The name under which the program is started, which it sees as `argv[0]`.
    #[serde(with = "os_string")]
    pub arg0: OsString,
    /// The arguments, excluding the program name.
    #[serde(with = "os_strings")]
    pub args: Vec<OsString>,
    /// The variables to set. If a name occurs twice, the last value applies. A program that is not
    /// traced also inherits the harness's environment.
    #[serde(with = "os_string_pairs")]
    pub env: Vec<(OsString, OsString)>,
    /// The working directory.
    pub cwd: PathBuf,
}

/// A signal for the processes of a node. Outside Linux, a node's process tree is its process group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Signal {
    /// SIGKILL to the whole process tree, repeated until no process remains.
    Kill,
    /// SIGTERM to the node's process group.
    Terminate,
    /// SIGSTOP to the whole process tree.
    Stop,
    /// SIGCONT to the whole process tree.
    Continue,
}

/// The configuration of the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Init {
    /// The `RLIMIT_NOFILE` of nodes that are not traced. `None` means unlimited.
    pub(super) file_limit: Option<u64>,
    /// `None` unless the nodes are traced.
    pub(super) sandbox: Option<SandboxSettings>,
}

/// The configuration of the sandbox of traced programs.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SandboxSettings {
    /// The run directory, which is mounted at the same path in every run.
    pub run_dir: PathBuf,
    /// The path at which the programs of an earlier run saw the run directory. It is used if possible.
    pub earlier_path: Option<PathBuf>,
    /// The seed of the run.
    pub seed: u64,
    /// `true` to give each node its own `/run` and `/dev/shm`.
    pub separates_nodes: bool,
}

/// The directories that a traced program sees.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SandboxLayout {
    /// The path at which the program sees the run directory.
    pub run_dir: PathBuf,
    /// The directories that the sandbox has failed to make private to the node.
    pub shared_directories: Vec<PathBuf>,
}

/// A request from the harness to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum SupervisorRequest {
    /// Configures the supervisor. Must be the first request.
    Init(Init),
    /// Starts a node. The message carries the child's ends of stdin, stdout and stderr.
    Spawn(Spawn),
    Signal(IncarnationId, Signal),
}

/// An event that the supervisor reports to the harness.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ProcessEvent {
    /// The process has started.
    Spawned {
        /// The incarnation that started.
        incarnation_id: IncarnationId,
        /// The PID of its main process.
        pid: i32,
        /// The directories that the process sees, if it is traced.
        layout: SandboxLayout,
    },
    /// The process could not be started.
    SpawnFailed {
        /// The incarnation that failed to start.
        incarnation_id: IncarnationId,
        /// The error message of the operating system.
        error: String,
        /// `true` if the system has run out of processes, memory or file descriptors, which is not
        /// the program's fault.
        is_exhausted: bool,
    },
    /// The process has exited and been reaped. Its pipes may still contain output.
    Exited {
        /// The incarnation that exited.
        incarnation_id: IncarnationId,
        /// The exit status.
        exit: Exit,
    },
}

/// The serialized form of an `OsString`: a string if it is valid UTF-8, and bytes otherwise.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum EncodedOsString {
    Unicode(String),
    Bytes(Vec<u8>),
}

impl From<&OsStr> for EncodedOsString {
    fn from(string: &OsStr) -> EncodedOsString {
        match string.to_str() {
            Some(text) => EncodedOsString::Unicode(text.to_owned()),
            None => EncodedOsString::Bytes(string.as_bytes().to_vec()),
        }
    }
}

impl From<EncodedOsString> for OsString {
    fn from(text: EncodedOsString) -> OsString {
        match text {
            EncodedOsString::Unicode(text) => text.into(),
            EncodedOsString::Bytes(bytes) => OsString::from_vec(bytes),
        }
    }
}

mod os_string {
    use std::ffi::{OsStr, OsString};

    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    use super::EncodedOsString;

    pub(super) fn serialize<S: Serializer>(
        string: &OsStr,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        EncodedOsString::from(string).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<OsString, D::Error> {
        Ok(EncodedOsString::deserialize(deserializer)?.into())
    }
}

mod os_strings {
    use std::ffi::OsString;

    use serde::{Deserialize as _, Deserializer, Serializer};

    use super::EncodedOsString;

    pub(super) fn serialize<S: Serializer>(
        strings: &[OsString],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(
            strings
                .iter()
                .map(|string| EncodedOsString::from(string.as_os_str())),
        )
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<OsString>, D::Error> {
        let encoded = Vec::<EncodedOsString>::deserialize(deserializer)?;
        Ok(encoded.into_iter().map(OsString::from).collect())
    }
}

mod os_string_pairs {
    use std::ffi::OsString;

    use serde::{Deserialize as _, Deserializer, Serializer};

    use super::EncodedOsString;

    pub(super) fn serialize<S: Serializer>(
        pairs: &[(OsString, OsString)],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(pairs.iter().map(|(name, value)| {
            [name, value].map(|string| EncodedOsString::from(string.as_os_str()))
        }))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<(OsString, OsString)>, D::Error> {
        let encoded = Vec::<(EncodedOsString, EncodedOsString)>::deserialize(deserializer)?;
        Ok(encoded
            .into_iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_utf8_arguments_round_trip() {
        let non_utf8 = OsString::from_vec(vec![b'a', 0xff, b'\n']);
        let spawn = Spawn {
            incarnation_id: IncarnationId {
                process: swelkie_engine::ProcessId(3),
                incarnation: 1,
            },
            boot: 0,
            name: "n3".into(),
            program: "/bin/é".into(),
            arg0: "é".into(),
            args: vec![non_utf8.clone(), "plain".into()],
            env: vec![("K".into(), non_utf8)],
            cwd: "/tmp".into(),
        };
        let json = serde_json::to_vec(&SupervisorRequest::Spawn(spawn.clone())).unwrap();
        let SupervisorRequest::Spawn(decoded) = serde_json::from_slice(&json).unwrap() else {
            panic!("expected a `Spawn` request");
        };
        assert_eq!(decoded, spawn);
    }

    #[test]
    fn exit_statuses_round_trip() {
        let incarnation_id = IncarnationId {
            process: swelkie_engine::ProcessId(0),
            incarnation: 0,
        };
        for exit in [Exit::Code(3), Exit::Signal(9)] {
            let event = ProcessEvent::Exited {
                incarnation_id,
                exit,
            };
            let json = serde_json::to_vec(&event).unwrap();
            assert_eq!(
                serde_json::from_slice::<ProcessEvent>(&json).unwrap(),
                event
            );
        }
    }
}
