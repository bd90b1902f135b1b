//! The two halves of a reliable, ordered stream of frames, using selective repeat.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::RngExt as _;
use swelkie_protocol::{Rng, Time};

use super::segment::{CONNECT_SEQ, Frame, Tcp};

/// The time from a loss to the first retransmission: the minimum timeout of Linux.
const FIRST_RETRY: Duration = Duration::from_millis(200);
/// The time between later retransmissions. Linux backs off to two minutes, which would leave a
/// healed cluster stalled for longer than most runs last.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// One in this many pieces of data reaches the reader in two parts.
const SPLIT_ONE_IN: u32 = 16;
/// The time between the two parts, in which a waiting reader sees only the first.
const SPLIT_DELAY: Duration = Duration::from_micros(100);

/// The sending half of a stream, which keeps each frame until it is acknowledged.
pub(super) struct Sender {
    next_seq: u64,
    unacked: BTreeMap<u64, Unacked>,
    /// The frames of `unacked` that are not in flight.
    waiting: BTreeSet<u64>,
    flow: Flow,
    /// The latest time at which a frame was acknowledged, or none was outstanding.
    last_progress: Time,
}

struct Unacked {
    frame: Frame,
    was_sent: bool,
}

/// The state of a sender's retransmissions. After a loss, the sender retries a single frame until
/// that frame gets through. A long partition therefore costs each sender about two segments per
/// second, however much data is waiting.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flow {
    Open,
    Stalled { retry_at: Time },
    Retrying,
}

impl Sender {
    pub(super) fn new(first_seq: u64) -> Sender {
        Sender {
            next_seq: first_seq,
            unacked: BTreeMap::new(),
            waiting: BTreeSet::new(),
            flow: Flow::Open,
            last_progress: Time::ZERO,
        }
    }

    pub(super) fn push(&mut self, now: Time, frame: Frame) {
        if self.unacked.is_empty() {
            self.last_progress = now;
        }
        let unacked = Unacked {
            frame,
            was_sent: false,
        };
        self.unacked.insert(self.next_seq, unacked);
        self.waiting.insert(self.next_seq);
        self.next_seq += 1;
    }

    pub(super) fn on_ack(&mut self, now: Time, seq: u64) {
        if self.unacked.remove(&seq).is_some() {
            self.waiting.remove(&seq);
            self.last_progress = now;
        }
        if self.flow == Flow::Retrying {
            self.flow = Flow::Open;
        }
    }

    /// Handles the loss of a frame or of its answer.
    pub(super) fn on_loss(&mut self, now: Time, seq: u64) {
        if !self.unacked.contains_key(&seq) {
            return;
        }
        self.waiting.insert(seq);

        let retry_at = match self.flow {
            Flow::Open => now + FIRST_RETRY,
            Flow::Stalled { retry_at } => retry_at,
            Flow::Retrying => now + RETRY_INTERVAL,
        };
        self.flow = Flow::Stalled { retry_at };
    }

    /// Returns the next segment that is to be sent at `now`.
    pub(super) fn poll_transmit(&mut self, now: Time) -> Option<Tcp> {
        match self.flow {
            Flow::Open => {}
            Flow::Stalled { retry_at } if retry_at <= now => {
                // A duplicate of the lost frame may have been acknowledged in the meantime.
                self.flow = if self.waiting.is_empty() {
                    Flow::Open
                } else {
                    Flow::Retrying
                };
            }
            Flow::Stalled { .. } | Flow::Retrying => return None,
        }

        let seq = self.waiting.pop_first()?;
        let unacked = self.unacked.get_mut(&seq)?;
        Some(Tcp::Frame {
            seq,
            frame: unacked.frame.clone(),
            is_retransmission: std::mem::replace(&mut unacked.was_sent, true),
        })
    }

    pub(super) fn next_retry(&self) -> Option<Time> {
        match self.flow {
            Flow::Stalled { retry_at } => Some(retry_at),
            Flow::Open | Flow::Retrying => None,
        }
    }

    /// Returns the time since which the sender has been waiting for an acknowledgment, if it is.
    pub(super) fn unacked_since(&self) -> Option<Time> {
        (!self.unacked.is_empty()).then_some(self.last_progress)
    }
}

/// The frames that have arrived at an end, and have yet to be passed on in order.
pub(super) struct Receiver {
    next_seq: u64,
    buffered: BTreeMap<u64, Frame>,
    /// The time at which the second part of a split frame becomes readable.
    resume_at: Option<Time>,
}

impl Receiver {
    pub(super) fn new() -> Receiver {
        Receiver {
            next_seq: CONNECT_SEQ + 1,
            buffered: BTreeMap::new(),
            resume_at: None,
        }
    }

    /// Stores a frame, unless it is a duplicate.
    pub(super) fn insert(&mut self, seq: u64, frame: Frame) {
        if seq >= self.next_seq {
            self.buffered.entry(seq).or_insert(frame);
        }
    }

    /// Takes the next frame if it has arrived, without splitting or delaying it.
    pub(super) fn pop(&mut self) -> Option<Frame> {
        let frame = self.buffered.remove(&self.next_seq)?;
        self.next_seq += 1;
        Some(frame)
    }

    /// Takes the next frame that is readable at `now`. Some data is split at a random point, to
    /// expose programs that expect one read for each write.
    pub(super) fn poll_read(&mut self, now: Time, rng: &mut Rng) -> Option<Frame> {
        if self.resume_at.is_some_and(|resume_at| now < resume_at) {
            return None;
        }
        self.resume_at = None;

        if let Frame::Data(data) = self.buffered.get_mut(&self.next_seq)?
            && data.len() > 1
            && rng.random_ratio(1, SPLIT_ONE_IN)
        {
            self.resume_at = Some(now + SPLIT_DELAY);
            let first_len = rng.random_range(1..data.len() as u32);
            return Some(Frame::Data(data.split_to(first_len as usize)));
        }
        self.pop()
    }

    pub(super) fn resume_at(&self) -> Option<Time> {
        self.resume_at
    }
}
