//! What the integration tests share: options with a store of their own, and the
//! node programs under `tests/nodes`.
#![allow(dead_code, reason = "each test file uses its part")]

pub(crate) mod files;
pub(crate) mod laws;
pub(crate) mod runtimes;

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use swelkie::options::{Binary, Options, Target};
use swelkie_network::node_names;
use swelkie_store::report::Report;

/// A run that keeps its files in a temporary directory.
pub(crate) struct Run {
    pub options: Options,
    directory: tempfile::TempDir,
}

impl Run {
    pub(crate) fn new(workload: &str, target: Target) -> Run {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let mut options = Options::new(workload, target);
        options.store = directory.path().join("store");
        options.time_limit = Duration::from_secs(20);
        // Few tests look at the page, and drawing it is most of a short run in a debug build.
        options.report = false;
        // Most tests are not about what nodes do after they have agreed.
        options.agreement = Some(Duration::ZERO);
        Run { options, directory }
    }

    /// A simulation of built-in nodes.
    pub(crate) fn sim(workload: &str, spec: &str) -> Run {
        let mut run = Run::new(workload, Target::Builtin(spec.to_owned()));
        run.options.sim = true;
        run
    }

    /// Real processes of a program under `tests/nodes`, for a short time.
    pub(crate) fn script(workload: &str, script: &str, args: &[&str]) -> Run {
        let binary = Binary {
            program: nodes_directory().join(script),
            args: args.iter().map(OsString::from).collect(),
            ..Binary::default()
        };
        let mut run = Run::new(workload, Target::Binary(binary));
        run.options.time_limit = Duration::from_secs(1);
        run.options.recovery.timeout = Duration::from_secs(3);
        run
    }

    pub(crate) fn nodes(mut self, count: usize) -> Run {
        self.options.nodes = node_names(count);
        self
    }

    pub(crate) fn with(mut self, change: impl FnOnce(&mut Options)) -> Run {
        change(&mut self.options);
        self
    }

    /// Runs it. Whatever the nodes do, the files keep every law.
    pub(crate) fn report(&self) -> Report {
        let report = self.unchecked();
        if self.options.journal_messages
            && let Err(broken) = laws::check(&self.files())
        {
            let schedule = String::from_utf8_lossy(&self.bytes("faults.toml")).into_owned();
            panic!("{broken}\n{:?}\n--faults:\n{schedule}", self.options);
        }
        report
    }

    /// Runs it without a look at its files.
    pub(crate) fn unchecked(&self) -> Report {
        let report = self.options.run().unwrap_or_else(|err| panic!("{err}"));
        assert!(self.file("results.json").exists(), "results are on disk");
        report
    }

    /// A file of the newest run.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.options.store.join("latest").join(name)
    }

    pub(crate) fn bytes(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.file(name)).unwrap_or_else(|err| panic!("{name}: {err}"))
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// The files of the newest run.
    pub(crate) fn files(&self) -> files::Files {
        files::Files::read(&self.options.store.join("latest"))
    }

    /// Puts a schedule into a file and has the run carry it out.
    pub(crate) fn schedule(mut self, toml: &str) -> Run {
        let file = self.directory.path().join("faults.toml");
        std::fs::write(&file, toml).expect("a file");
        self.options.faults = Some(swelkie::InputFile::new(file));
        self
    }
}

/// The program as a log sees it: no terminal, no colours, no CI system.
pub(crate) fn program() -> Command {
    let mut program = bounded(Command::new(env!("CARGO_BIN_EXE_swelkie")));
    for variable in [
        "CLICOLOR_FORCE",
        "COLUMNS",
        "GITHUB_ACTIONS",
        "GITHUB_STEP_SUMMARY",
        "GITLAB_CI",
        "LC_ALL",
        "LC_CTYPE",
    ] {
        program.env_remove(variable);
    }
    program.env("LANG", "C.UTF-8").stdin(Stdio::null());
    program
}

/// `swelkie …` in a directory.
pub(crate) fn command(directory: &Path, arguments: &[&str]) -> Command {
    let mut command = program();
    command.args(arguments).current_dir(directory);
    command
}

/// What comes of it.
pub(crate) fn swelkie(directory: &Path, arguments: &[&str]) -> Output {
    let output = command(directory, arguments).output();
    output.expect("the program starts")
}

/// What a process wrote.
pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Should the process hang, the system ends it after five minutes: so long does a test
/// wait for it, or for what it writes, at most.
pub(crate) fn bounded(mut command: Command) -> Command {
    let alarm = || {
        // SAFETY: alarm(2) takes a number and touches no memory.
        unsafe { libc::alarm(300) };
        Ok(())
    };
    // SAFETY: between fork and exec a process may call alarm(2), which lasts beyond exec.
    unsafe { command.pre_exec(alarm) };
    command
}

/// Waits for a condition; panics after a while.
pub(crate) fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    for _ in 0..12_000 {
        if condition() {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("{what}: not within a minute");
}

pub(crate) fn nodes_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/nodes")
}

/// What a failing test prints so that a person can see the run again.
pub(crate) fn story(report: &Report) -> String {
    let mut report = report.clone();
    report.links.clear();
    serde_json::to_string_pretty(&report).expect("reports serialise")
}
