//! Reads the events of a history in some order, each with its time and its place in the file.

use swelkie_checkers::{Nanos, Numbering};

use super::clock::{Clock, Timestamp};
use super::error::{Error, EventError, unexpected};
use super::event::{Event, name};
use super::source::Source;

/// The events of a history, in the order in which to check them.
#[derive(Clone, Copy)]
pub(super) enum Sequence<'a> {
    /// The text of a file, which is read in the order of its lines.
    File(&'a str),
    /// The events of a file in another order, with the survey that applies to that order.
    Reordered(&'a [Line<'a>], &'a Survey),
}

/// The facts about a history that are known only after its last event.
#[derive(Clone, Copy, Default)]
pub(super) struct Survey {
    pub clock: Clock,
    pub numbering: Numbering,
}

/// The numbers by which a user might find an event in the file.
#[derive(Clone, Copy)]
pub(super) struct Place {
    /// The line on which the event starts, from 1.
    pub line: usize,
    /// The event's `index` field, or 0 if it has none.
    index: usize,
    /// The position among all events, from 1.
    pub position: usize,
}

impl Place {
    /// Returns the number of the event in the file of another tool.
    pub(super) fn number(self, numbering: Numbering) -> usize {
        match numbering {
            Numbering::Index => self.index,
            Numbering::Line => self.line,
            Numbering::Event | Numbering::Operation => self.position,
        }
    }
}

/// The time and the place of an event.
#[derive(Clone, Copy)]
pub(super) struct Stamp {
    pub time: Nanos,
    pub place: Place,
}

/// The text of an event, and what determines its position in a reordered history.
#[derive(Clone, Copy)]
pub(super) struct Line<'a> {
    text: &'a str,
    pub place: Place,
    pub time: Nanos,
    /// `None` for the nemesis.
    pub process: Option<u64>,
    pub is_invocation: bool,
    /// `true` for a *probe*, which is a request that checks at the end of a run that the cluster
    /// still works.
    pub is_probe: bool,
}

impl Sequence<'_> {
    /// Passes each event to `on_event`, and adds the line to its error.
    pub(super) fn read(
        self,
        mut on_event: impl FnMut(Event, Stamp) -> Result<(), EventError>,
    ) -> Result<Survey, Error> {
        match self {
            Sequence::File(text) => scan(text, |event, _, place, clock| {
                let time = clock.now;
                on_event(event, Stamp { time, place })
            }),
            Sequence::Reordered(lines, survey) => {
                for &Line {
                    text, time, place, ..
                } in lines
                {
                    let mut source = Source::new(text);
                    let (event, _) = source.next_event()?.expect("a line holds an event");
                    on_event(event, Stamp { time, place })
                        .map_err(|error| error.on_line(place.line))?;
                }
                Ok(*survey)
            }
        }
    }
}

/// Splits the file `text` into events. Passes each of them to `on_line`, with its timestamp or else
/// the last one before it.
pub(super) fn read_lines<'a>(
    text: &'a str,
    mut on_line: impl FnMut(Line<'a>, Option<Timestamp>),
) -> Result<Survey, Error> {
    scan(text, |event, text, place, clock| {
        let process = event.client_process();
        let line = Line {
            text,
            place,
            time: clock.now,
            process,
            is_invocation: process.is_some() && is_invocation(&event),
            is_probe: event.progress == Some("true"),
        };
        on_line(line, clock.previous);
        Ok(())
    })
}

/// Passes each event of the file `text` to `on_event`, with its own text and the clock at that event.
fn scan<'a>(
    text: &'a str,
    mut on_event: impl FnMut(Event, &'a str, Place, &Clock) -> Result<(), EventError>,
) -> Result<Survey, Error> {
    let mut source = Source::new(text);
    let mut clock = Clock::default();
    let mut numberings = Numberings::default();
    let mut position = 0;
    while let Some((event, excerpt)) = source.next_event()? {
        let line = excerpt.line;
        if event.value_omitted == Some("true") {
            return Err(Error::ValueOmitted { line });
        }

        position += 1;
        let index = event.index.and_then(|index| index.parse().ok());
        let place = Place {
            line,
            index: index.unwrap_or(0),
            position,
        };

        let timestamp = event.time.and_then(Timestamp::parse);
        if event.client_process().is_some() {
            if timestamp.is_none() && !matches!(event.time, None | Some("null")) {
                return Err(unexpected("time", event.time, "a number").on_line(line));
            }
            clock.advance(timestamp, line);
            numberings.observe(&event, place, index.is_some());
        } else if timestamp.is_some() {
            // A fault needs no time. But if it has one, that time can contradict its line.
            clock.advance(timestamp, line);
        }

        on_event(event, excerpt.text, place, &clock).map_err(|error| error.on_line(line))?;
    }

    // Swelkie writes its events in order, so a history whose times decrease is not as it wrote it.
    numberings.is_foreign |= clock.first_decrease.is_some();
    Ok(Survey {
        clock,
        numbering: numberings.best(),
    })
}

fn is_invocation(event: &Event) -> bool {
    name(event.kind).as_deref() == Some("invoke")
}

/// Finds out which [`Numbering`]s give each event of a client a different number.
#[derive(Default)]
struct Numberings {
    previous: Option<Place>,
    invocations: usize,
    /// `true` if Swelkie did not record the history.
    is_foreign: bool,
    /// `true` if an index is missing or does not increase, as when two files are joined.
    lacks_indices: bool,
    /// `true` if two events start on the same line.
    shares_lines: bool,
}

impl Numberings {
    fn observe(&mut self, event: &Event, place: Place, has_index: bool) {
        // Swelkie numbers the invocations in order, and names their clients.
        if !self.is_foreign && is_invocation(event) {
            let is_numbered = event.op.map(str::parse) == Some(Ok(self.invocations));
            self.is_foreign = !is_numbered || event.client().is_none();
            self.invocations += 1;
        }

        self.lacks_indices |= !has_index;
        if let Some(previous) = self.previous.replace(place) {
            self.lacks_indices |= place.index <= previous.index;
            self.shares_lines |= place.line == previous.line;
        }
    }

    fn best(&self) -> Numbering {
        if !self.is_foreign && self.invocations > 0 {
            Numbering::Operation
        } else if !self.lacks_indices {
            Numbering::Index
        } else if !self.shares_lines {
            Numbering::Line
        } else {
            Numbering::Event
        }
    }
}
