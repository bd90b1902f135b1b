//! Tests that a hunt keeps its findings and leaves no scratch files, however it ends.

use std::ffi::CStr;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::fs::{Mode, OFlags};
use rustix::process::{Pid, Signal, ioctl_tiocsctty, kill_process_group, setsid};

use crate::common::project::Project;
use crate::common::{command, eventually, set_signal_action, split_words};

/// Returns a hunt whose first run fails, and that goes on for long.
fn hunt(project: &Project) -> Command {
    let line =
        "hunt -w echo --builtin broken-echo-garbles --seed 1 --jobs 1 --budget 10m --junit all.xml";
    let mut hunt = command(project.root(), &split_words(line));
    fs::create_dir(project.path("tmp")).unwrap();
    hunt.env("TMPDIR", project.path("tmp"));
    set_signal_action(&mut hunt, libc::SIGHUP, libc::SIG_DFL);
    hunt
}

/// Starts `hunt` in its own process group, with both of its streams in the file `output`, and waits
/// for its finding.
fn start(project: &Project, hunt: &mut Command) -> Child {
    let output = File::create(project.path("output")).unwrap();
    hunt.stdout(output.try_clone().unwrap()).stderr(output);
    let child = hunt.process_group(0).spawn().unwrap();
    eventually("a finding", || {
        project.read("output").contains(": mismatch")
    });
    child
}

fn send(child: &Child, signal: Signal) {
    kill_process_group(Pid::from_child(child), signal).unwrap();
}

fn assert_only_the_finding_remains(project: &Project) {
    let shown = project.run("show");
    let repeated = project.run_printed(shown.fact("reproduce"));
    assert!(
        repeated.stdout.starts_with("INVALID: mismatch"),
        "{repeated}"
    );
    eventually("no scratch directory", || {
        fs::read_dir(project.path("tmp")).unwrap().count() == 0
    });
}

fn assert_reports_are_complete(project: &Project) {
    assert!(project.read("all.xml").contains(r#"name="mismatch""#));
    assert!(
        project
            .read("store/hunt/1-1/hunt.html")
            .contains("/report.html")
    );
}

#[test]
fn killed_hunt_keeps_its_finding() {
    let project = Project::new();
    let mut child = start(&project, &mut hunt(&project));
    assert!(fs::read_dir(project.path("tmp")).unwrap().count() > 0);
    send(&child, Signal::KILL);
    child.wait().unwrap();
    let junit = project.read("all.xml");
    assert!(
        junit.contains("<failure") && junit.contains("did not finish"),
        "{junit}"
    );
    assert_only_the_finding_remains(&project);
}

#[test]
fn interrupted_hunt_prints_its_summary_before_it_renders() {
    let project = Project::new();
    let mut hunt = hunt(&project);
    set_signal_action(&mut hunt, libc::SIGHUP, libc::SIG_IGN);
    let mut child = start(&project, hunt.arg("-v"));

    // The status names the first signal that was not ignored.
    send(&child, Signal::HUP);
    std::thread::sleep(Duration::from_millis(50));
    send(&child, Signal::INT);
    assert_eq!(child.wait().unwrap().code(), Some(130));

    let output = project.read("output");
    let (_, rest) = output.split_once("FAILED: ").expect(&output);
    assert!(rest.contains("rendering finished"), "{output}");
    assert_reports_are_complete(&project);
}

#[test]
fn blocked_hunt_outlasts_hangups_and_says_how_to_quit() {
    let project = Project::new();
    let mut child = start(&project, &mut hunt(&project));

    // Writing the JUnit file blocks until this FIFO has a reader.
    let junit = project.path("all.xml");
    fs::remove_file(&junit).unwrap();
    assert!(
        Command::new("mkfifo")
            .arg(&junit)
            .status()
            .unwrap()
            .success()
    );
    eventually("the note", || {
        send(&child, Signal::HUP);
        project.read("output").contains("quits at once")
    });

    let mut reader = File::open(&junit).unwrap();
    eventually("the hunt has ended", || {
        reader.read_to_end(&mut Vec::new()).unwrap();
        child.try_wait().unwrap().is_some()
    });
    assert_eq!(child.wait().unwrap().code(), Some(129));
    assert!(project.read("output").contains("FAILED: "));
}

/// Opens a pseudo-terminal. Returns the side of the terminal emulator, and that of the program.
fn open_terminal() -> (File, File) {
    // The children of other tests would inherit the descriptors of `openpty`, and keep them open.
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let emulator = rustix::fs::open("/dev/ptmx", flags, Mode::empty()).unwrap();
    let fd = emulator.as_raw_fd();
    // SAFETY: the descriptor is open, and no other test calls `ptsname`, which reuses its buffer.
    let name = unsafe {
        assert_eq!((libc::grantpt(fd), libc::unlockpt(fd)), (0, 0));
        let name = libc::ptsname(fd);
        assert!(!name.is_null());
        CStr::from_ptr(name)
    };
    let program = rustix::fs::open(name, flags, Mode::empty()).unwrap();
    (emulator.into(), program.into())
}

#[test]
fn closed_terminal_loses_nothing() {
    let project = Project::new();
    let (emulator, terminal) = open_terminal();
    let mut hunt = hunt(&project);
    hunt.stdin(Stdio::null())
        .stdout(terminal.try_clone().unwrap())
        .stderr(terminal);
    // This file cannot be written, so the hunt also has a warning for the closed terminal.
    hunt.args(["--ci", "github"])
        .env("GITHUB_STEP_SUMMARY", project.root());
    // SAFETY: both system calls are async-signal-safe.
    unsafe {
        hunt.pre_exec(|| {
            setsid()?;
            Ok(ioctl_tiocsctty(rustix::stdio::stdout())?)
        });
    }
    let mut child = hunt.spawn().unwrap();
    drop(hunt);

    let mut lines = BufReader::new(emulator).lines();
    assert!(lines.any(|line| line.unwrap().contains(": mismatch")));
    drop(lines);

    assert_eq!(child.wait().unwrap().code(), Some(129));
    assert_reports_are_complete(&project);
    assert_only_the_finding_remains(&project);
}
