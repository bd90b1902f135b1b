//! A node: its clock, its timers, its pipes, and which of its threads can run.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::PathBuf;

use crate::system::calls::Alarm;
use crate::system::clock::Clock;
use crate::system::explore::Explorer;
use crate::system::output::OutputMeter;
use crate::system::sys::Tid;
use crate::system::thread::ThreadId;
use crate::system::timers::Timers;
use crate::{Exit, Random, Start};

pub(crate) struct VirtualHost {
    /// Its first process.
    pub(crate) main: Tid,
    pub(crate) exit: Option<Exit>,
    pub(crate) clock: Clock,
    pub(crate) timers: Timers<Alarm>,
    /// Threads that can run, in the order of their turns.
    pub(crate) ready: VecDeque<ThreadId>,
    /// Threads that wait for others to write something.
    pub(crate) circling: Vec<ThreadId>,
    /// Stopped processes, each with the threads that can run once it is continued.
    pub(crate) stopped: BTreeMap<Tid, Vec<ThreadId>>,
    pub(crate) stdout_meter: OutputMeter,
    pub(crate) stderr_meter: OutputMeter,
    pub(crate) random: Random,
    pub(crate) disk: Option<PathBuf>,
    pub(crate) explorer: Option<Explorer>,
    pub(crate) calls: Option<Vec<String>>,
    /// It has opened a file of random numbers.
    pub(crate) reads_randomness: bool,
    /// Its power may fail, and it has opened a file with `O_SYNC` or `O_DSYNC`.
    pub(crate) writes_through: bool,
    /// This process has opened the library of C++ programs, and may load it within so many calls.
    pub(crate) loads_cpp: Option<(Tid, u32)>,
    /// How often it was [idle](Node::idle) since it did anything else.
    pub(crate) idled: u64,
    /// Signals were sent that somebody who waits may have to hear.
    pub(crate) signalled: bool,
    /// What it has not read yet, and what it has written.
    pub(crate) input: VecDeque<u8>,
    pub(crate) output: Vec<u8>,
    pub(crate) errors: Vec<u8>,
    /// Bytes that it has written since its pipes were emptied.
    pub(crate) unread: u64,
    /// Nobody reads what it is given any more.
    pub(crate) deaf: bool,
    /// Nobody can write for it any more.
    pub(crate) mute: bool,
    /// Where its pipes are read to.
    chunk: Vec<u8>,
    stdin: Option<File>,
    stdout: File,
    stderr: File,
}

impl VirtualHost {
    pub(crate) fn new(main: Tid, start: Start) -> VirtualHost {
        VirtualHost {
            main,
            exit: None,
            clock: Clock::new(),
            timers: Timers::new(),
            ready: VecDeque::new(),
            circling: Vec::new(),
            stopped: BTreeMap::new(),
            stdout_meter: OutputMeter::default(),
            stderr_meter: OutputMeter::default(),
            random: start.random,
            disk: start.disk,
            explorer: start.explore.map(Explorer::new),
            calls: start.calls.then(Vec::new),
            reads_randomness: false,
            writes_through: false,
            loads_cpp: None,
            idled: 0,
            signalled: false,
            input: VecDeque::new(),
            output: Vec::new(),
            errors: Vec::new(),
            unread: 0,
            chunk: vec![0; 1 << 16],
            deaf: false,
            mute: false,
            stdin: Some(start.stdin.into()),
            stdout: start.stdout.into(),
            stderr: start.stderr.into(),
        }
    }

    /// It looks whether something has come, or lets others run. Who does nothing else, and has nobody else to
    /// run, waits for time to pass: at first as long as that takes natively, then ever longer.
    pub(crate) fn idle(&mut self) {
        const SPAN: u64 = 1_000;
        const LONGEST: u64 = 1_000_000;
        const PATIENCE: u64 = 128;
        if self.ready.is_empty() {
            self.idled += 1;
            let growth = (self.idled / PATIENCE).pow(2).max(1);
            self.clock.spend(LONGEST.min(growth * SPAN));
        } else {
            self.clock.look();
        }
    }

    /// Lets the process go on to its program. If its power may fail, all its writes are to be seen.
    pub(crate) fn open_gate(&mut self) -> io::Result<()> {
        self.stdin
            .as_ref()
            .expect("open at first")
            .write_all(&[self.disk.is_some().into()])
    }

    /// Writes what the pipe takes. Tells whether that was anything.
    pub(crate) fn feed(&mut self) -> bool {
        let Some(mut stdin) = self.stdin.as_ref() else {
            return false;
        };
        let mut fed = false;
        while !self.input.is_empty() {
            match stdin.write(self.input.as_slices().0) {
                Ok(written) => drop(self.input.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                    self.input.clear();
                    self.deaf = true;
                }
                Err(_full) => break,
            }
            fed = true;
        }
        fed
    }

    pub(crate) fn close_stdin(&mut self) {
        self.feed();
        self.stdin = None;
    }

    /// As [`VirtualHost::drain`], for a node that has mostly written nothing. It may have, unseen, to a duplicate of
    /// stdout; what goes to one of stderr can wait.
    pub(crate) fn listen(&mut self) {
        if self.unread > 0 {
            self.drain();
        } else {
            self.mute |= empty(&self.stdout, &mut self.output, &mut self.chunk);
        }
    }

    /// Takes what is in its pipes. Tells whether that was anything.
    pub(crate) fn drain(&mut self) -> bool {
        let before = self.output.len() + self.errors.len();
        self.mute |= empty(&self.stdout, &mut self.output, &mut self.chunk);
        empty(&self.stderr, &mut self.errors, &mut self.chunk);
        self.unread = 0;
        self.output.len() + self.errors.len() > before
    }
}

/// Reads until nothing is there. Tells whether nothing will ever be.
fn empty(mut pipe: &File, to: &mut Vec<u8>, chunk: &mut [u8]) -> bool {
    loop {
        match pipe.read(chunk) {
            Ok(0) => return true,
            Ok(length) => {
                to.extend_from_slice(&chunk[..length]);
                // Then there was no more.
                if length < chunk.len() {
                    return false;
                }
            }
            Err(_nothing) => return false,
        }
    }
}
