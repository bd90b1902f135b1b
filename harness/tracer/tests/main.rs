//! A program that waits in every way there is sees the same in virtual time as natively.

use std::io::{Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::{Pid, PidfdFlags, pidfd_open};
use swelkie_tracer::{Exit, Halt, MACHINES_NUMBERS, Start, Tracer};

/// Compiles a program of `tests/programs`.
fn compile(name: &str, to: &Path) -> PathBuf {
    let source = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/programs")
        .join(name);
    let program = to.join(source.file_stem().unwrap());
    let mut compiler = Command::new("cc");
    compiler
        .args(["-O1", "-w", "-pthread", "-o"])
        .args([&program, &source]);
    assert!(
        compiler
            .status()
            .expect("a C compiler, as Rust needs one")
            .success()
    );
    program
}

/// Starts a program that waits for its tracer.
fn start(program: &Path) -> Start {
    let (stdin, ours) = std::io::pipe().unwrap();
    let (stdout, theirs) = std::io::pipe().unwrap();
    let (stderr, errors) = std::io::pipe().unwrap();
    let (mut number, mut teller) = std::io::pipe().unwrap();
    let mut command = Command::new(program);
    command.stdin(stdin).stdout(theirs).stderr(errors);
    swelkie_tracer::gate(&mut command, move |_| {
        teller.write_all(&std::process::id().to_le_bytes())
    });
    // It returns when the program begins.
    std::thread::spawn(move || drop(command.spawn().unwrap()));
    let mut process = [0; 4];
    number.read_exact(&mut process).unwrap();
    let process = Pid::from_raw(i32::from_le_bytes(process)).unwrap();
    for pipe in [stdout.as_fd(), stderr.as_fd(), ours.as_fd()] {
        rustix::io::ioctl_fionbio(pipe, true).unwrap();
    }
    let mut state = 1_u8;
    let random = move |bytes: &mut [u8]| {
        for byte in bytes {
            state = state.wrapping_mul(141).wrapping_add(3);
            *byte = state;
        }
    };
    Start {
        process: pidfd_open(process, PidfdFlags::empty()).unwrap(),
        stdin: OwnedFd::from(ours),
        stdout: stdout.into(),
        stderr: stderr.into(),
        begins: 0,
        random: Box::new(random),
        explore: None,
        calls: false,
        disk: None,
    }
}

/// What a program writes up to its end, each chunk with the time, and that time.
fn trace(program: &Path) -> (Vec<(u64, Vec<u8>)>, u64) {
    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(start(program)).unwrap();
    let (mut now, mut written) = (0, Vec::new());
    loop {
        assert_eq!(tracer.run(node, now, now, &mut || true).0, Halt::Waits);
        let errors = tracer.take_errors(node);
        assert!(errors.is_empty(), "{}", String::from_utf8_lossy(&errors));
        let output = tracer.take_output(node);
        if !output.is_empty() {
            written.push((now, output));
        }
        if let Some(exit) = tracer.exit(node) {
            assert_eq!(exit, Exit::Code(9));
            let disturbances: Vec<&String> = tracer.disturbances().keys().collect();
            assert_eq!(disturbances, [MACHINES_NUMBERS]);
            return (written, now);
        }
        now = tracer.next(node).expect("it has not ended").max(now);
    }
}

#[test]
fn a_program_that_waits_in_every_way_sees_what_it_sees_natively_and_the_same_each_time() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile("calls.c", directory.path());
    let native = Command::new(&program).output().unwrap();
    let (written, end) = trace(&program);
    let text: Vec<u8> = written
        .iter()
        .flat_map(|(_, chunk)| chunk.clone())
        .collect();
    assert_eq!(
        String::from_utf8_lossy(&text),
        String::from_utf8_lossy(&native.stdout)
    );
    // It sleeps for 2 seconds in all, and hardly does anything else.
    assert!((1_900_000_000..2_700_000_000).contains(&end), "{end}");
    assert!(
        trace(&program) == (written, end),
        "another time it is otherwise"
    );
}
