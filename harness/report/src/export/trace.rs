//! A writer for Chrome's Trace Event Format: one JSON document with one event per line.
//!
//! See "Trace Event Format" (Google, 2016) and Perfetto's importer (`json_trace_parser.cc`,
//! `trace_sorter.h`). They impose these constraints:
//!
//! - Slices on one thread must nest or be disjoint. A [`Track`] places them in sequence.
//! - A flow event binds to the innermost slice that is open on its thread at its timestamp. Each
//!   end of an arrow therefore needs its own slice with a nonzero duration.
//! - An arrow must start before it ends. An end without a start is discarded.
//! - Thread ids are global, and a thread whose id equals its process id is that process's main
//!   thread. The writer keeps all process and thread ids distinct.

use std::io::{self, Write};

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_checkers::Nanos;

/// The duration with which instantaneous events are drawn. It is far below any relevant latency,
/// and Perfetto still draws such a slice one pixel wide.
pub(super) const MIN_DURATION: Nanos = 1_000;

/// A streaming writer of trace events.
pub(super) struct TraceWriter<W> {
    out: W,
    empty: bool,
    threads: FxHashMap<(u32, String), u32>,
    tracks: Vec<Track>,
    processes: Vec<String>,
}

/// A thread's sequence of non-overlapping slices.
#[derive(Clone, Copy)]
struct Track {
    process: u32,
    free_from: Nanos,
}

#[derive(Serialize)]
struct TraceEvent<'a, A> {
    ph: char,
    name: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    cat: &'a str,
    pid: u32,
    tid: u32,
    /// Timestamp in microseconds.
    ts: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    dur: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bp: Option<char>,
    #[serde(skip_serializing_if = "Option::is_none")]
    args: Option<A>,
}

/// The category, name and arguments of a slice.
pub(super) struct Slice<'a, A> {
    /// For example `send`, `receive`, `drop`, `operation` or `fault`.
    pub category: &'a str,
    pub name: &'a str,
    pub args: A,
}

/// Converts nanoseconds to microseconds. Keeps nanosecond precision up to 2⁵³ ns (about 100 days).
fn micros(time: Nanos) -> f64 {
    time as f64 / 1_000.0
}

impl<W: Write> TraceWriter<W> {
    /// Starts the document. `processes` has the process names in the order of their ids, which
    /// start at 1. A process appears in the trace once it has a thread.
    pub(super) fn new(mut out: W, processes: Vec<String>) -> io::Result<TraceWriter<W>> {
        out.write_all(b"{\"displayTimeUnit\":\"ns\",\"traceEvents\":[\n")?;
        Ok(TraceWriter {
            out,
            empty: true,
            threads: FxHashMap::default(),
            tracks: Vec::new(),
            processes,
        })
    }

    /// Writes the name and sort index of a process.
    fn write_process_name(&mut self, process: u32) -> io::Result<()> {
        let name = self.processes[process as usize - 1].clone();
        self.write_metadata("process_name", process, 0, "name", name.into())?;
        self.write_metadata(
            "process_sort_index",
            process,
            0,
            "sort_index",
            process.into(),
        )
    }

    /// Returns the id of the thread called `name` in `process`, and creates the thread if needed.
    /// Threads are displayed in ascending `order`.
    pub(super) fn thread(&mut self, process: u32, name: &str, order: u32) -> io::Result<u32> {
        let key = (process, name.to_owned());
        if let Some(&thread) = self.threads.get(&key) {
            return Ok(thread);
        }
        if !self.tracks.iter().any(|track| track.process == process) {
            self.write_process_name(process)?;
        }
        self.tracks.push(Track {
            process,
            free_from: 0,
        });
        let thread = (self.processes.len() + self.tracks.len()) as u32;
        self.threads.insert(key, thread);
        self.write_metadata("thread_name", process, thread, "name", name.into())?;
        self.write_metadata(
            "thread_sort_index",
            process,
            thread,
            "sort_index",
            order.into(),
        )?;
        Ok(thread)
    }

    /// Returns the first of the threads `name`, `name (2)`, … that has no slice at or after `time`.
    pub(super) fn lane(
        &mut self,
        process: u32,
        name: &str,
        order: u32,
        time: Nanos,
    ) -> io::Result<u32> {
        for number in 1.. {
            let thread = match number {
                1 => self.thread(process, name, order)?,
                more => self.thread(process, &format!("{name} ({more})"), order)?,
            };
            if self.track(thread).free_from <= time {
                return Ok(thread);
            }
        }
        unreachable!("a new thread is free")
    }

    fn track(&mut self, thread: u32) -> &mut Track {
        &mut self.tracks[thread as usize - self.processes.len() - 1]
    }

    /// Writes a slice, delayed if necessary until its thread is free. Returns the actual start
    /// time.
    pub(super) fn slice<A: Serialize>(
        &mut self,
        thread: u32,
        (time, duration): (Nanos, Nanos),
        slice: Slice<A>,
    ) -> io::Result<Nanos> {
        let duration = duration.max(MIN_DURATION);
        let track = self.track(thread);
        let time = time.max(track.free_from);
        track.free_from = time + duration;
        let pid = track.process;
        self.write_event(&TraceEvent {
            ph: 'X',
            name: slice.name,
            cat: slice.category,
            pid,
            tid: thread,
            ts: micros(time),
            dur: Some(micros(duration)),
            id: None,
            bp: None,
            args: Some(slice.args),
        })?;
        Ok(time)
    }

    /// Writes the start (phase `s`) or end (phase `f`) of a flow arrow. The event binds to the
    /// slice that is open on `thread` at `time`.
    pub(super) fn arrow(
        &mut self,
        phase: char,
        id: u32,
        thread: u32,
        time: Nanos,
    ) -> io::Result<()> {
        let pid = self.track(thread).process;
        self.write_event(&TraceEvent::<()> {
            ph: phase,
            name: "message",
            cat: "message",
            pid,
            tid: thread,
            ts: micros(time),
            dur: None,
            id: Some(id),
            bp: (phase == 'f').then_some('e'),
            args: None,
        })
    }

    fn write_metadata(
        &mut self,
        name: &str,
        pid: u32,
        tid: u32,
        key: &str,
        value: serde_json::Value,
    ) -> io::Result<()> {
        let args = serde_json::json!({key: value});
        self.write_event(&TraceEvent {
            ph: 'M',
            name,
            cat: "",
            pid,
            tid,
            ts: 0.0,
            dur: None,
            id: None,
            bp: None,
            args: Some(args),
        })
    }

    fn write_event<A: Serialize>(&mut self, write_event: &TraceEvent<A>) -> io::Result<()> {
        if !std::mem::take(&mut self.empty) {
            self.out.write_all(b",\n")?;
        }
        Ok(serde_json::to_writer(&mut self.out, write_event)?)
    }

    /// Ends the document, with `metadata` as its `otherData`.
    pub(super) fn finish(mut self, metadata: &impl Serialize) -> io::Result<()> {
        self.out.write_all(b"\n],\"otherData\":")?;
        serde_json::to_writer(&mut self.out, metadata)?;
        self.out.write_all(b"}\n")?;
        self.out.flush()
    }
}
