//! Helpers shared by the integration tests: isolated runs, the `swelkie` binary, and the node
//! programs under `tests/nodes`.
#![allow(dead_code, reason = "some helpers are unused on some platforms")]

pub(crate) mod buggy_raft;
pub(crate) mod files;
pub(crate) mod invariants;
pub(crate) mod project;
mod python;
pub(crate) mod runtimes;

use std::ffi::{OsStr, OsString};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use procfs_core::FromRead as _;
use procfs_core::process::Stat;
use swelkie::internal::Plan;
use swelkie::{Concurrency, Harness, RunSpec, RunSpecBuilder};
use swelkie_engine::Rate;
use swelkie_store::report::Report;

pub(crate) use swelkie_report::shell::quote;

/// The program that opens a browser.
pub(crate) const OPENER: &str = if cfg!(target_os = "macos") {
    "open"
} else {
    "xdg-open"
};

/// A timeout that must not expire, even on a busy machine.
///
/// To show that something ends early, give it this timeout, and expect the end within half of it.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// Calls `attempt` with the duration `first`, and then with ever longer ones until its result
/// `was_enough`. Returns the result of the last attempt, even if that was not enough.
///
/// Use this if something has to happen before a timeout or a time limit that the test must wait out.
/// An idle machine then waits only briefly, and a busy one gets as long as it needs. `was_enough`
/// should reject only the results that a slow machine can explain, so that no other failure is hidden.
pub(crate) fn with_enough_time<T>(
    first: Duration,
    mut attempt: impl FnMut(Duration) -> T,
    was_enough: impl Fn(&T) -> bool,
) -> T {
    const GROWTH: u32 = 4;
    const ENOUGH_FOR_ANY_MACHINE: Duration = Duration::from_secs(10);

    let mut time = first;
    loop {
        let result = attempt(time);
        if was_enough(&result) || time >= ENOUGH_FOR_ANY_MACHINE {
            return result;
        }
        time *= GROWTH;
    }
}

/// Returns the number of seeds with which to test each built-in node. `SWELKIE_SEEDS` overrides it.
pub(crate) fn seed_count() -> u64 {
    match std::env::var("SWELKIE_SEEDS") {
        Ok(count) => count.parse().expect("SWELKIE_SEEDS should be an integer"),
        Err(_) => 1,
    }
}

/// Returns `true` if the supervisor finds descendants that have left their process group.
pub(crate) fn is_hardened() -> bool {
    cfg!(target_os = "linux")
        && std::env::var_os("SWELKIE_PORTABLE").is_none_or(|value| value != "1")
}

/// Adapts a shell script that starts children with `setsid`. Without the hardening, the children
/// stay in their process group, because nothing could kill them otherwise.
pub(crate) fn with_sessions_if_hardened(script: &str) -> String {
    script.replace("setsid ", if is_hardened() { "setsid " } else { "" })
}

/// Returns the state code of a process, as in `ps`, or `None` if the process does not exist.
pub(crate) fn process_state(pid: i32) -> Option<char> {
    if cfg!(target_os = "linux") {
        return Some(Stat::from_file(format!("/proc/{pid}/stat")).ok()?.state);
    }
    let ps = Command::new("ps")
        .args(["-o", "stat=", "-p", &pid.to_string()])
        .output();
    text(&ps.expect("failed to start ps").stdout)
        .trim()
        .chars()
        .next()
}

/// Returns `true` if a process does not exist or is a zombie.
pub(crate) fn has_exited(pid: i32) -> bool {
    matches!(process_state(pid), None | Some('Z' | 'X'))
}

/// Asserts that the processes have exited. Without the hardening, the harness sends SIGKILL to
/// orphans but cannot wait for them, so they may take a moment.
#[track_caller]
pub(crate) fn assert_exited(pids: &[i32]) {
    let have_exited = || pids.iter().all(|pid| has_exited(*pid));
    assert!(have_exited() || !is_hardened(), "{pids:?}");
    eventually("the processes have exited", have_exited);
}

/// Makes the process start with the disposition `action` for `signal`.
pub(crate) fn set_signal_action(command: &mut Command, signal: i32, action: libc::sighandler_t) {
    assert!([libc::SIG_DFL, libc::SIG_IGN].contains(&action));
    // SAFETY: signal(2) is async-signal-safe, and neither action is a function pointer.
    unsafe {
        command.pre_exec(move || {
            libc::signal(signal, action);
            Ok(())
        })
    };
}

/// Parses the names of kinds of fault.
pub(crate) fn fault_kinds(names: &[&str]) -> Vec<swelkie::FaultKind> {
    let kinds = names.iter().map(|name| swelkie::FaultKind::parse(name));
    kinds.collect::<Option<_>>().expect("known kinds of fault")
}

/// A test run whose store is in a temporary directory.
pub(crate) struct Run {
    pub options: RunSpec,
    pub harness: Harness,
    /// See [`Run::operations`].
    live_operations: Option<usize>,
    directory: tempfile::TempDir,
}

impl Run {
    pub(crate) fn new(node: RunSpecBuilder) -> Run {
        let directory = tempfile::tempdir().expect("failed to create a temporary directory");
        let mut options = node.build();
        options.store = Some(directory.path().join("store"));
        options.time_limit = Some(Duration::from_secs(20));
        // Few tests need the HTML report, and rendering it dominates a short debug run.
        options.no_report = Some(true);
        // Most tests of buggy nodes expect a kind of anomaly, which another one must not hide.
        options.run_to_end = Some(true);
        // Few tests depend on what nodes do after they have converged.
        options.agreement = options.has_final_reads().then_some(Duration::ZERO);
        Run {
            options,
            harness: Harness::default(),
            live_operations: None,
            directory,
        }
    }

    /// Creates a live run of the built-in node `spec`.
    pub(crate) fn builtin(workload: &str, spec: &str) -> Run {
        Run::new(RunSpec::builder(workload).builtin(spec))
    }

    /// Creates a live run of a program.
    pub(crate) fn program(
        workload: &str,
        program: impl Into<PathBuf>,
        args: impl IntoIterator<Item = impl Into<OsString>>,
    ) -> Run {
        Run::new(RunSpec::builder(workload).bin(program).args(args))
    }

    /// Creates a simulation of the built-in node `spec`.
    pub(crate) fn sim(workload: &str, spec: &str) -> Run {
        let mut run = Run::builtin(workload, spec);
        run.options.sim = Some(true);
        run
    }

    /// Creates a short live run of a program under `tests/nodes`.
    pub(crate) fn script(workload: &str, script: &str, args: &[&str]) -> Run {
        let mut run = Run::program(workload, nodes_directory().join(script), args);
        run.options.time_limit = Some(Duration::from_secs(1));
        run.options.recovery = Some(Duration::from_secs(3));
        run
    }

    pub(crate) fn nodes(mut self, count: usize) -> Run {
        self.options.node_count = Some(count);
        self
    }

    /// Ends the main phase of a live run after `count` operations, however long they take. A
    /// simulation keeps its time limit, because it has the same operations on any machine.
    pub(crate) fn operations(mut self, count: usize) -> Run {
        self.live_operations = Some(count);
        self
    }

    /// Gives a live run one operation on each node, all invoked at the same time.
    pub(crate) fn one_operation_per_node(mut self) -> Run {
        self.options.concurrency = Some(Concurrency::PerNode(1));
        self.options.rate = Some(Rate::Max);
        let count = self.options.nodes().len();
        self.operations(count)
    }

    /// Keeps a busy machine from causing timeouts. The nodes must answer every request.
    pub(crate) fn patient(mut self) -> Run {
        self.options.init_timeout = Some(PATIENCE);
        self.options.rpc_timeout = Some(PATIENCE);
        self
    }

    pub(crate) fn with(mut self, change: impl FnOnce(&mut RunSpec)) -> Run {
        change(&mut self.options);
        self
    }

    /// Executes the run and asserts that its files satisfy every invariant.
    pub(crate) fn report(&self) -> Report {
        let report = self.report_unchecked();
        if !self.options.no_messages()
            && let Err(violation) = invariants::check(&self.files())
        {
            let schedule = String::from_utf8_lossy(&self.bytes("faults.toml")).into_owned();
            panic!("{violation}\n{:?}\n--faults:\n{schedule}", self.options);
        }
        report
    }

    /// Executes the run without checking the invariants of its files.
    pub(crate) fn report_unchecked(&self) -> Report {
        let mut options = self.options.clone();
        let mut harness = self.harness.clone();
        if let Some(count) = self.live_operations
            && !options.sim()
        {
            options.time_limit = Some(PATIENCE);
            harness.max_operations = count;
        }

        let plan = Plan::with_harness(&options, &harness).unwrap_or_else(|err| panic!("{err}"));
        let report = plan.run(&mut ()).unwrap_or_else(|err| panic!("{err}"));
        assert!(
            self.file("results.json").exists(),
            "results.json is missing"
        );
        report
    }

    /// Returns the path of a file of the latest run.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.options.store().join("latest").join(name)
    }

    pub(crate) fn bytes(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.file(name)).unwrap_or_else(|err| panic!("{name}: {err}"))
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Parses the files of the latest run.
    pub(crate) fn files(&self) -> files::RunFiles {
        files::RunFiles::read(&self.options.store().join("latest"))
    }

    /// Writes a fault schedule to a file and configures the run to use it.
    pub(crate) fn schedule(mut self, toml: &str) -> Run {
        let file = self.directory.path().join("faults.toml");
        std::fs::write(&file, toml).expect("failed to write the schedule");
        self.options.faults = Some(swelkie::InputFile::new(file).into());
        self
    }
}

/// Returns the path of the `swelkie` binary. Like every path, it may contain spaces, so [`quote`] it
/// in a script or a command line.
pub(crate) fn binary() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_swelkie"))
}

/// Writes an executable shell script.
pub(crate) fn write_script(path: &Path, commands: &str) {
    std::fs::write(path, format!("#!/bin/sh\n{commands}\n")).expect("failed to write the script");
    std::fs::set_permissions(path, Permissions::from_mode(0o755)).expect("the script should exist");
}

/// Returns the shell word for a program under `tests/nodes`.
pub(crate) fn quoted_node(name: &str) -> String {
    quote(nodes_directory().join(name))
}

/// Splits a command line into words, as a shell does.
#[track_caller]
pub(crate) fn split_words(line: &str) -> Vec<String> {
    shlex::split(line).unwrap_or_else(|| panic!("invalid quoting: {line}"))
}

/// Returns the arguments of a `command` that Swelkie printed, which starts with the program.
#[track_caller]
pub(crate) fn printed_arguments(command: &str) -> Vec<String> {
    split_words(command).split_off(1)
}

/// Returns a command for the `swelkie` binary with no terminal, colors or CI environment.
///
/// The binary is started under the name `swelkie`, as if it were installed. The commands that it
/// prints, and the wrapping of their lines, are thus the same in every clone.
pub(crate) fn program() -> Command {
    let mut command = plain_command(binary());
    command.arg0("swelkie");
    command
}

/// Returns the path of an example, which `cargo test --workspace` builds along with the tests.
pub(crate) fn example(name: &str) -> PathBuf {
    let path = binary().with_file_name("examples").join(name);
    assert!(
        path.is_file(),
        "{} is missing\nhelp: run `cargo build --example {name}` with the same profile",
        path.display()
    );
    path
}

/// Returns a command for the program at `path` with no terminal, colors or CI environment, and
/// with a [timeout](with_timeout). Use it for every program that is or starts Swelkie, which would
/// otherwise add its reports to the summary of the CI job that runs the tests.
pub(crate) fn plain_command(path: &Path) -> Command {
    let mut program = with_timeout(Command::new(path));
    for variable in [
        "CLICOLOR_FORCE",
        "COLUMNS",
        "GITHUB_ACTIONS",
        "GITHUB_STEP_SUMMARY",
        "GITLAB_CI",
        "LC_ALL",
        "LC_CTYPE",
        "RUST_LOG",
    ] {
        program.env_remove(variable);
    }
    program.env("LANG", "C.UTF-8").stdin(Stdio::null());
    program
}

/// Returns a command that runs `swelkie` with `arguments` in `directory`.
pub(crate) fn command(directory: &Path, arguments: &[impl AsRef<OsStr>]) -> Command {
    let mut command = program();
    command.args(arguments).current_dir(directory);
    command
}

/// Runs `swelkie` with `arguments` in `directory` and returns its output.
pub(crate) fn swelkie(directory: &Path, arguments: &[impl AsRef<OsStr>]) -> Output {
    let output = command(directory, arguments).output();
    output.expect("failed to start swelkie")
}

/// The start of the note that only an unoptimized binary prints.
pub(crate) const UNOPTIMIZED_NOTE: &str = "note: this build is unoptimized";

/// The lines that a command prints to stderr if a step takes longer than a second.
const SLOW_STEP_LINES: [&str; 4] = [
    "checking the history …\n",
    "reading messages …\n",
    "reading results …\n",
    "rendering the report …\n",
];

/// Returns `true` if a command prints `line` only because it is taking long.
fn is_sign_of_life(line: &str) -> bool {
    let is_lab_progress = line.starts_with("measuring") && line.ends_with(" s elapsed\n");
    is_lab_progress || SLOW_STEP_LINES.contains(&line)
}

/// Decodes output, without the [note](UNOPTIMIZED_NOTE) that depends on the build profile and the
/// [lines](is_sign_of_life) that depend on the load of the machine. The notes about a slow
/// simulation depend on the machine too.
pub(crate) fn text(bytes: &[u8]) -> String {
    let traffic_note = r"(?m)^note: .*the nodes have sent .* so far\n.*\n.*\n(help: .*\n.*\n)?";
    let stderr_note = r"(?m)^note: .* have been writes to stderr so far\n.*\n.*\nhelp: .*\n";
    regex_lite::Regex::new(&format!("{traffic_note}|{stderr_note}"))
        .expect("a regular expression")
        .replace_all(&String::from_utf8_lossy(bytes), "")
        .split_inclusive('\n')
        .filter(|line| !line.starts_with(UNOPTIMIZED_NOTE) && !is_sign_of_life(line))
        .collect()
}

/// Replaces machine-dependent parts of `text` with placeholders, for use in snapshots.
///
/// Covers temporary directories, the binary and repository paths, run timestamps and wall-clock
/// durations. A duration is recognized by the words before it, so virtual times are kept. Line
/// wrapping and column widths still depend on the original text.
pub(crate) fn redact(text: &str) -> String {
    const DURATION: &str = r"[\d.]+ ?(?:ns|µs|ms|s|min|m|h)(?: ?[\d.]+ ?(?:ms|s|min|m))*\b";

    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    let repository = repository.expect("invalid repository path");
    let temp_dir = std::env::temp_dir();

    let mut text = text.to_owned();
    for (pattern, placeholder) in [
        (path_pattern(binary()), "[swelkie]"),
        (
            format!(r"{}/\.tmp\w{{6}}", path_pattern(&temp_dir)),
            "[tmp]",
        ),
        (format!("{}/", path_pattern(repository)), "[repo]/"),
        // Remove the quotes that a path has only because of the part that was replaced.
        (
            r#"['"](\[(?:swelkie|tmp|repo)\][\w./-]*)['"]"#.to_owned(),
            "$1",
        ),
        (
            r"\d{4}-?\d\d-?\d\d[T ]\d\d[:-]?\d\d(?:[:-]?\d\d)?(?:\.\d+)?Z?".to_owned(),
            "[timestamp]",
        ),
        (
            format!(
                r"(simulated in|\btook|canceled after|\b(?:runs?|tests?|trials?|seeds?) in)\s+{DURATION}"
            ),
            "$1 [duration]",
        ),
        (
            format!(r"((?:as expected|(?:runs?|tests) failed|the limit on)[^(\n]*)\({DURATION}\)"),
            "$1([duration])",
        ),
    ] {
        let pattern = regex_lite::Regex::new(&pattern).expect("invalid pattern");
        text = pattern.replace_all(&text, placeholder).into_owned();
    }
    text
}

/// Returns a regular expression that matches `path`, whether or not its links have been resolved.
fn path_pattern(path: &Path) -> String {
    let resolved = path.canonicalize().expect("the path should exist");
    let forms = [path, &resolved]
        .map(|form| regex_lite::escape(form.to_string_lossy().trim_end_matches('/')));
    format!("(?:{})", forms.join("|"))
}

/// Makes the process receive `SIGALRM` after five minutes, so that a hang cannot block a test
/// forever.
fn with_timeout(mut command: Command) -> Command {
    let alarm = || {
        // SAFETY: alarm(2) takes an integer and accesses no memory.
        unsafe { libc::alarm(300) };
        Ok(())
    };
    // SAFETY: alarm(2) is async-signal-safe, so it may be called between fork and exec. The
    // alarm is preserved across exec.
    unsafe { command.pre_exec(alarm) };
    command
}

/// Makes the permissions of files apply to the process even if it runs as root on Linux.
pub(crate) fn obeying_permissions(mut command: Command) -> Command {
    let drop_capability = || {
        // This fails for other users, who lack the capability anyway.
        #[cfg(target_os = "linux")]
        let _ = rustix::thread::remove_capability_from_bounding_set(
            rustix::thread::CapabilitySet::DAC_OVERRIDE,
        );
        Ok(())
    };
    // SAFETY: the closure makes a single system call, and does not allocate.
    unsafe { command.pre_exec(drop_capability) };
    command
}

/// Polls `condition` until it holds. Panics after about a minute.
pub(crate) fn eventually(description: &str, mut condition: impl FnMut() -> bool) {
    for _ in 0..12_000 {
        if condition() {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("timed out after a minute waiting for: {description}");
}

pub(crate) fn nodes_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/nodes")
}

/// Formats a report as JSON for assertion messages, omitting the per-link statistics.
pub(crate) fn report_json(report: &Report) -> String {
    let mut report = report.clone();
    report.links.clear();
    serde_json::to_string_pretty(&report).expect("failed to serialize the report")
}

/// Returns the notes of a fault as they are displayed.
pub(crate) fn fault_notes(fault: &swelkie_engine::FaultRecord) -> Vec<String> {
    fault.notes.iter().map(ToString::to_string).collect()
}

/// Returns the texts of the warnings of a run, one per line.
pub(crate) fn warning_text(report: &Report) -> String {
    let texts: Vec<String> = report.warnings.iter().map(ToString::to_string).collect();
    texts.join("\n")
}
