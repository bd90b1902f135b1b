//! Checks that programs that use every kind of blocking call behave the same traced and natively.
#![cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]

use std::io::{Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;

use nix::sys::personality::{self, Persona};
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};
use swelkie_tracer::{Exit, Halt, Nondeterminism, Stream, Tracee, Tracer};

/// What `calls.c` prints on Linux.
const OUTPUT_OF_CALLS: &str = include_str!("programs/calls.txt");

/// Compiles the program `name` in `tests/programs` into `out_dir`.
fn compile(name: &str, out_dir: &Path) -> PathBuf {
    let source = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/programs")
        .join(name);
    let program = out_dir.join(source.file_stem().unwrap());
    let mut compiler = Command::new("cc");
    compiler
        .args(["-O1", "-w", "-pthread", "-o"])
        .args([&program, &source]);
    assert!(
        compiler
            .status()
            .expect("`cc` is installed, since Rust needs it for linking")
            .success()
    );
    program
}

/// Spawns a program that waits for the tracer. A name without a slash is looked up in `PATH`.
fn spawn(program: &Path) -> Tracee {
    let (stdin, stdin_writer) = std::io::pipe().unwrap();
    let (stdout, stdout_writer) = std::io::pipe().unwrap();
    let (stderr, stderr_writer) = std::io::pipe().unwrap();
    let (mut pid_reader, mut pid_writer) = std::io::pipe().unwrap();
    let stdio = [stdin.into(), stdout_writer.into(), stderr_writer.into()];

    // Pass `PATH` on, because a traced program inherits no variables, and some run `sleep`.
    let mut command = Command::new(program);
    command.env("PATH", std::env::var_os("PATH").expect("PATH is set"));

    // `spawn` blocks until `execve`, so it needs its own thread.
    std::thread::spawn(move || {
        swelkie_tracer::spawn(&command, command.get_program(), &stdio, &mut |_pidfd| {
            pid_writer.write_all(&std::process::id().to_le_bytes())
        })
        .unwrap();
    });
    let mut pid_bytes = [0; 4];
    pid_reader.read_exact(&mut pid_bytes).unwrap();
    let pid = Pid::from_raw(i32::from_le_bytes(pid_bytes)).unwrap();
    for pipe in [stdout.as_fd(), stderr.as_fd(), stdin_writer.as_fd()] {
        rustix::io::ioctl_fionbio(pipe, true).unwrap();
    }
    let mut state = 1_u8;
    let random = move |bytes: &mut [u8]| {
        for byte in bytes {
            state = state.wrapping_mul(141).wrapping_add(3);
            *byte = state;
        }
    };
    Tracee {
        pidfd: pidfd_open(pid, PidfdFlags::empty()).unwrap(),
        stdin: OwnedFd::from(stdin_writer),
        stdout: stdout.into(),
        stderr: stderr.into(),
        start_ns: 0,
        start_date_ns: 2_000_000_000_000_000_000,
        random: Box::new(random),
        explore: None,
        log_syscalls: false,
        disk: None,
        network: None,
        halt_after_output: false,
        watch: None,
    }
}

/// Returns `false` in a container that denies it.
fn can_disable_aslr() -> bool {
    // The setting belongs to the thread.
    let attempt = std::thread::spawn(|| personality::set(Persona::ADDR_NO_RANDOMIZE));
    attempt.join().unwrap().is_ok()
}

/// Returns the virtual time at which a running `node` continues. Panics after an hour of virtual time,
/// so that a program that never ends cannot block a test forever.
fn next_time(tracer: &Tracer, node: usize, now: u64) -> u64 {
    const DEADLINE: Duration = Duration::from_secs(3600);

    let wakeup = tracer.next_wakeup(node);
    let time = wakeup.expect("a running program has a wakeup").max(now);
    assert!(
        Duration::from_nanos(time) < DEADLINE,
        "the program does not end"
    );
    time
}

/// Traces a program until it exits with `status`. Returns its timestamped output chunks and the time
/// of its exit.
fn trace(program: &Path, status: i32) -> (Vec<(u64, Vec<u8>)>, u64) {
    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(spawn(program)).unwrap();
    let mut now = 0;
    let mut chunks = Vec::new();
    loop {
        assert_eq!(tracer.run(node, now, now, &mut || true).halt, Halt::Idle);
        for chunk in tracer.take_output(node) {
            let text = String::from_utf8_lossy(&chunk.bytes);
            assert_eq!(chunk.stream, Stream::Stdout, "{text}");
            chunks.push((chunk.time, chunk.bytes));
        }
        if let Some(exit) = tracer.exit_status(node) {
            assert_eq!(exit, Exit::Code(status));
            let mut sources: Vec<_> = tracer.nondeterminism().keys().collect();
            sources.retain(|&source| *source != Nondeterminism::RealCounter);
            if !can_disable_aslr() {
                sources.retain(|&source| *source != Nondeterminism::Aslr);
            }
            assert_eq!(sources, [&Nondeterminism::HostPids]);
            return (chunks, now);
        }
        now = next_time(&tracer, node, now);
    }
}

#[test]
fn traced_output_is_deterministic_and_as_expected() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile("calls.c", directory.path());
    let (chunks, end) = trace(&program, 9);
    let text: Vec<u8> = chunks.iter().flat_map(|(_, chunk)| chunk.clone()).collect();
    assert_eq!(String::from_utf8_lossy(&text), OUTPUT_OF_CALLS);

    // The program sleeps for 2 seconds in total, and does little else.
    assert!((1_900_000_000..2_700_000_000).contains(&end), "{end}");
    assert!(
        trace(&program, 9) == (chunks, end),
        "the second run differs from the first"
    );
}

#[test]
#[ignore = "depends on real time"]
fn native_output_is_as_expected() {
    const MAX_RUNS: usize = 10;

    let directory = tempfile::tempdir().unwrap();
    let program = compile("calls.c", directory.path());

    // The program orders its events with sleeps and measures them, which other processes can disturb.
    let mut native = Vec::new();
    for _ in 0..MAX_RUNS {
        native = Command::new(&program).output().unwrap().stdout;
        if native == OUTPUT_OF_CALLS.as_bytes() {
            break;
        }
    }
    assert_eq!(String::from_utf8_lossy(&native), OUTPUT_OF_CALLS);
}

/// Asserts that the program `name`, which prints its failed checks, prints none natively or traced.
fn assert_checks_hold(name: &str) {
    let directory = tempfile::tempdir().unwrap();
    let program = compile(name, directory.path());
    let native = Command::new(&program).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&native.stdout), "", "natively");

    let (chunks, end) = trace(&program, 0);
    let failures: Vec<u8> = chunks.into_iter().flat_map(|(_, chunk)| chunk).collect();
    assert_eq!(String::from_utf8_lossy(&failures), "", "traced");
    // No check may pass only because a wait has reached its long timeout.
    assert!(end < 5_000_000_000, "{end}");
}

#[test]
fn signals_behave_as_on_linux() {
    assert_checks_hold("signals.c");
}

#[test]
fn timers_behave_as_on_linux() {
    assert_checks_hold("timers.c");
}

#[test]
fn only_the_short_sleeps_of_an_old_polling_thread_end_late() {
    let directory = tempfile::tempdir().unwrap();
    let (chunks, _) = trace(&compile("sleeps.c", directory.path()), 0);
    let output: Vec<u8> = chunks.into_iter().flat_map(|(_, chunk)| chunk).collect();

    // The series of 21 µs include the time of the program's additional calls.
    let expected = "\
nanosleep: 20 80 320 1280 4000 4000 4000 4000 20 20
relative clock_nanosleep: 20 80 320 1280 4000 4000 4000 4000 20 20
longest short sleep: 99 396 1584 4000 4000 4000 4000 4000 99 99
shortest exact sleep: 100 100 100 100 100 100 100 100 100 100
one millisecond: 1000 1000 1000 1000 1000 1000 1000 1000 1000 1000
absolute clock_nanosleep: 21 21 21 21 21 21 21 21 21 21
with other calls: 21 21 21 21 21 21 21 21 21 21
remaining after a signal: 0
young thread: 20 20 20 20 20 20 20 20 20 20
after a read: 20 20 20 20 20 20 20 20 20 20
after a write: 20 20 20 20 20 20 20 20 20 20
created after output: 20 20 20 20 20 20 20 20 20 20
";
    let output = String::from_utf8_lossy(&output);
    let [words, expected_words] = [&output, expected].map(str::split_whitespace);
    assert_eq!(words.clone().count(), expected_words.clone().count());
    for (word, expected_word) in words.zip(expected_words) {
        let matches = match (word.parse::<u64>(), expected_word.parse::<u64>()) {
            // A node wakes up to 2 µs late.
            (Ok(micros), Ok(least @ 1..)) => (least..=least + 2).contains(&micros),
            _ => word == expected_word,
        };
        assert!(matches, "{word} instead of {expected_word}:\n{output}");
    }
}

/// Makes `pidfd_getfd` fail in the calling thread and its descendants, as it does in Docker.
fn deny_pidfd_getfd() {
    let instruction = |code: u32, jf, k| libc::sock_filter {
        code: code as u16,
        jt: 0,
        jf,
        k,
    };
    let mut filter = [
        instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        instruction(
            libc::BPF_JMP | libc::BPF_JEQ,
            1,
            libc::SYS_pidfd_getfd as u32,
        ),
        instruction(
            libc::BPF_RET,
            0,
            libc::SECCOMP_RET_ERRNO | libc::EPERM as u32,
        ),
        instruction(libc::BPF_RET, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = libc::sock_fprog {
        len: filter.len() as u16,
        filter: filter.as_mut_ptr(),
    };

    rustix::thread::set_no_new_privs(true).unwrap();
    // SAFETY: the kernel only reads the program, which outlives the call.
    let result = unsafe {
        libc::prctl(
            libc::PR_SET_SECCOMP,
            libc::SECCOMP_MODE_FILTER,
            &raw const program,
        )
    };
    assert_eq!(result, 0);
}

#[test]
fn timers_behave_as_on_linux_in_a_container() {
    let check = || {
        deny_pidfd_getfd();
        assert_checks_hold("timers.c");
    };
    std::thread::spawn(check).join().unwrap();
}

#[test]
fn transfers_behave_as_on_linux() {
    assert_checks_hold("transfers.c");
}

#[test]
fn hopeless_calls_fail_as_on_linux() {
    assert_checks_hold("hopeless.c");
}

#[test]
fn child_of_another_thread_keeps_no_file_open() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile("late_close.c", directory.path());

    // On request, another thread spawns a child that is slow to call `execve`.
    let (request, requests) = mpsc::channel();
    let (mut has_forked, notification) = std::io::pipe().unwrap();
    let spawner = std::thread::spawn(move || {
        let delay = move || {
            (&notification).write_all(&[0])?;
            std::thread::sleep(Duration::from_millis(300));
            Ok(())
        };
        requests.recv().unwrap();
        // SAFETY: `write` and `nanosleep` are async-signal-safe.
        unsafe { Command::new("true").pre_exec(delay).status() }.unwrap();
    });

    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(spawn(&program)).unwrap();
    let mut now = 0;
    while tracer.exit_status(node).is_none() {
        let wakeup = next_time(&tracer, node, now);
        // Only the program's `poll` waits this long, during which the tracer holds a duplicate.
        if wakeup - now > 500_000_000 {
            request.send(()).unwrap();
            has_forked.read_exact(&mut [0]).unwrap();
        }
        now = wakeup;
        assert_eq!(tracer.run(node, now, now, &mut || true).halt, Halt::Idle);
    }

    assert_eq!(tracer.exit_status(node), Some(Exit::Code(0)));
    // The spawner fails unless it has received the request.
    drop((tracer, request));
    spawner.join().unwrap();
}

#[test]
fn signal_before_the_first_instruction_is_delivered() {
    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(spawn(Path::new("cat"))).unwrap();
    tracer.terminate(node);

    assert_eq!(tracer.run(node, 0, 0, &mut || true).halt, Halt::Idle);
    assert_eq!(tracer.exit_status(node), Some(Exit::Signal(libc::SIGTERM)));
}

#[test]
fn changes_to_stdin_are_seen_after_a_wait_for_it() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile("stdin.c", directory.path());
    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(spawn(&program)).unwrap();

    let mut now = 0;
    while tracer.next_wakeup(node).is_some() {
        now = next_time(&tracer, node, now);
        assert_eq!(tracer.run(node, now, now, &mut || true).halt, Halt::Idle);
    }

    tracer.write_stdin(node, b"x");
    assert_eq!(tracer.run(node, now, now, &mut || true).halt, Halt::Idle);
    assert!(tracer.closed_streams(node).stdin);
    assert_eq!(tracer.exit_status(node), None);
}

#[test]
fn idle_node_that_the_host_kills_is_noticed_at_a_tick() {
    const MAX_POLLS: u32 = 10_000;

    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(spawn(Path::new("cat"))).unwrap();
    assert_eq!(tracer.run(node, 0, 0, &mut || true).halt, Halt::Idle);

    let pid = Pid::from_raw(tracer.processes(node)[0]).unwrap();
    kill_process(pid, Signal::KILL).unwrap();
    for _ in 0..MAX_POLLS {
        tracer.poll_tick();
        if tracer.exit_status(node).is_some() {
            break;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    assert_eq!(tracer.exit_status(node), Some(Exit::Signal(libc::SIGKILL)));
}

#[test]
fn nonblocking_poll_does_not_resolve_a_refusal() {
    let directory = tempfile::tempdir().unwrap();
    let program = compile("last_poll.c", directory.path());
    let mut tracer = Tracer::new().unwrap();
    let node = tracer.attach(spawn(&program)).unwrap();

    let mut now = 0;
    while tracer.exit_status(node).is_none() {
        now = next_time(&tracer, node, now);
        assert_eq!(tracer.run(node, now, now, &mut || true).halt, Halt::Idle);
    }

    let refused = tracer.refusals(node).unresolved;
    assert_eq!(refused.map(|call| call.name), Some("io_setup"));
}
