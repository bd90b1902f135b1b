//! The periodic work of a run: flushing the journal, and informing the watcher.

use std::time::{Duration, Instant};

use swelkie_engine::{Engine, HeavyTraffic, Input};
use swelkie_protocol::Time;
use swelkie_store::Watcher;
use swelkie_store::report::{Warning, WarningKind};
use swelkie_store::store::Store;

use super::console_log::ConsoleLog;

/// The wall time after which the next flush and the next progress update are due.
const INTERVAL: Duration = Duration::from_millis(100);
/// The wall time after which a simulation counts as slow, so that the watcher is told about its
/// traffic and its logging.
const SLOW_SIMULATION: Duration = Duration::from_secs(10);

/// Flushes the journal to the store and notifies the watcher.
pub(super) struct Recorder<'a> {
    pub store: &'a mut Store,
    watcher: &'a mut dyn Watcher,
    console_log: ConsoleLog,
    started: Instant,
    last_update: Instant,
    heavy_traffic: Option<HeavyTraffic>,
    /// The time of the store's first write error.
    write_failed_at: Option<Time>,
}

#[expect(
    clippy::disallowed_methods,
    reason = "rate-limits flushes and progress updates"
)]
impl<'a> Recorder<'a> {
    pub(super) fn new(
        store: &'a mut Store,
        watcher: &'a mut dyn Watcher,
        console_log: ConsoleLog,
    ) -> Recorder<'a> {
        Recorder {
            store,
            watcher,
            console_log,
            started: Instant::now(),
            last_update: Instant::now(),
            heavy_traffic: None,
            write_failed_at: None,
        }
    }

    /// Calls `tick` if the journal is full or the interval has elapsed. Returns `true` if it did.
    ///
    /// A simulation calls this after every event. It reads the clock instead of counting events,
    /// because the time per event varies from 1 µs to 10 ms, the latter with thousands of nodes.
    pub(super) fn tick_if_due(&mut self, engine: &mut Engine, now: Time) -> bool {
        let is_due = engine.journal().should_flush() || self.last_update.elapsed() >= INTERVAL;
        if is_due {
            self.tick(engine, now);
        }
        is_due
    }

    pub(super) fn tick(&mut self, engine: &mut Engine, now: Time) {
        self.flush(engine, now);
        if self.last_update.elapsed() < INTERVAL {
            return;
        }

        let mut progress = engine.progress(now);
        if self.started.elapsed() >= SLOW_SIMULATION {
            if self.heavy_traffic.is_none() {
                self.heavy_traffic = engine.heavy_traffic(now);
            }
            progress.heavy_traffic.clone_from(&self.heavy_traffic);
            progress.heavy_logging = engine.heavy_logging();
        }
        self.watcher.progress(&progress);
        self.last_update = Instant::now();
        if let Some(signal) = self.watcher.stop()
            && !engine.is_finished()
        {
            engine.handle(now, Input::Interrupt { signal });
        }
    }

    /// Flushes the rest of the journal. Returns a warning if the stored records are incomplete.
    pub(super) fn finish(mut self, engine: &mut Engine) -> Option<Warning> {
        self.flush(engine, engine.end_time());
        let error = self.store.write_error()?;
        let time = self.write_failed_at?;
        let text = format!(
            "the stored records end at {time}, but the verdict covers the entire run: {error}"
        );
        Some(Warning::new(WarningKind::Storage, text))
    }

    fn flush(&mut self, engine: &mut Engine, now: Time) {
        self.store.flush(now, engine.journal(), &mut |batch| {
            if self.console_log.is_enabled() {
                self.console_log
                    .read(batch, &mut |time, line| self.watcher.line(time, line));
            }
        });
        if self.store.write_error().is_some() {
            self.write_failed_at.get_or_insert(now);
        }
    }
}
