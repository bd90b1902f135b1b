//! Draws the operations on a register that are not linearizable.
//!
//! ```text
//!                            ░░ partition n1 | n0 n2 ░░░░░░░░
//!   n0 c1   [write 4 (1)]    ░░░░░░░░░░░░░░░░░░░░░░░░░░░░░░░░
//!      c2              ╲     ░░[write 1 (2)]░░░░░░░░░░░░░░░░░
//!   n1 c3               ╲────▒▒▒▒▒▒▒▒▒▒▒╱▒▒▒▒▒▒[✗ read 4]▒▒▒▒
//!   value            | 4                | 1
//! ```
//!
//! The horizontal axis shows the order of events and is not to scale, because an operation of a
//! millisecond must stay readable next to a timeout of seconds. Each event gets a column, which is
//! as far from the previous one as the labels require.

use std::cmp::Reverse;

use maud::{Markup, html};
use swelkie_checkers::counterexample::{Action, Register, RegisterOperation};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::timestamp;

use super::caption::{self, Side, label};
use super::{Cluster, Parts, abbreviate, describe_origin, name, text_width};
use crate::summary::safe;

/// Dimensions, in pixels.
const LANE_HEIGHT: usize = 36;
const BAR_HEIGHT: usize = 26;
const FAULT_HEIGHT: usize = 22;
const AXIS_HEIGHT: usize = 26;
const POINT_RADIUS: usize = 9;
const PADDING: usize = 7;
const MIN_GAP: usize = 16;
const MARGIN: usize = 36;
/// A narrower drawing is stretched to this width.
const MIN_WIDTH: usize = 760;

/// The maximum number of faults that are drawn, and the maximum length of their labels.
const MAX_FAULTS: usize = 5;
const MAX_FAULT_CHARS: usize = 36;

/// Renders the caption, the drawing and its legend. Returns `None` if the offender is not listed.
pub(super) fn render(register: &Register, cluster: Cluster) -> Option<Parts> {
    let offender = caption::find(register, register.offender)?;
    let heading = caption::heading(register, offender, cluster);
    let (faults, omitted_faults) = select_faults(register, offender, cluster);
    let timeline = Timeline::new(register, faults, cluster);
    let omitted = [
        (register.omitted, "earlier operation", "earlier operations"),
        (omitted_faults, "more fault", "more faults"),
    ];
    let indeterminate = (register.operations.iter()).any(|operation| operation.end.is_none());
    let body = html! {
        div.lanes {
            (timeline.lane_names())
            div.pan.from-end tabindex="0" role="region" aria-label="Timeline" {
                (timeline.drawing(&heading))
            }
        }
        ul.key {
            @if !timeline.order.is_empty() {
                li { span.sample.step { "1" } "longest valid order" }
            }
            li { span.sample.offender {} "cannot be linearized" }
            @if indeterminate {
                li { span.sample.open {} "indeterminate: takes effect at any later time, or never" }
            }
            @if !timeline.faults.is_empty() {
                li { span.sample.shade {} "fault, stronger on its targets or the minority" }
            }
        }
        p.remark {
            "Time is not to scale. The key's other operations do not resolve the conflict, and are \
             not shown."
            @for (count, one, many) in omitted {
                @if count > 0 { " Also not shown: " (counted(count as u64, one, many)) "." }
            }
        }
    };
    let explanation = caption::explanation(register, offender);
    Some(Parts {
        heading,
        explanation,
        body,
    })
}

/// Returns the faults that overlap the drawn events, and the number of those that do not fit.
fn select_faults<'a>(
    register: &Register,
    offender: &RegisterOperation,
    cluster: Cluster<'a>,
) -> (Vec<&'a FaultRecord>, usize) {
    let events = operation_events(&register.operations);
    let times = events.iter().filter_map(|&(_, time)| time);
    let Some((first, last)) = times.clone().min().zip(times.max()) else {
        return (Vec::new(), 0);
    };
    let mut faults: Vec<&FaultRecord> = (cluster.faults.iter())
        .filter(|fault| fault.start.is_some_and(|start| start.nanos() <= last))
        .filter(|fault| fault.end.is_none_or(|end| first <= end.nanos()))
        .collect();
    // Keep the faults that are closest to the offender.
    let time = offender.origin.invoked.unwrap_or(last);
    faults.sort_by_key(|fault| {
        let before = fault.end.map_or(0, |end| time.saturating_sub(end.nanos()));
        before.max(
            fault
                .start
                .map_or(0, |start| start.nanos().saturating_sub(time)),
        )
    });
    let omitted = faults.drain(faults.len().min(MAX_FAULTS)..).count();
    faults.sort_by_key(|fault| (fault.start, Reverse(fault.end)));
    (faults, omitted)
}

/// Something that has a column. The number is an index into the operations or the faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Invocation(usize),
    Completion(usize),
    /// The point at which an operation takes effect in the valid order.
    Point(usize),
    FaultStart(usize),
    FaultEnd(usize),
}

/// Events from left to right, each with its time if it has one.
type Events = Vec<(Event, Option<u64>)>;

/// Returns the invocations and completions of `operations` in real-time order.
fn operation_events(operations: &[RegisterOperation]) -> Events {
    let mut events = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        let origin = &operation.origin;
        events.push((operation.begin, Event::Invocation(index), origin.invoked));
        events.extend((operation.end).map(|end| (end, Event::Completion(index), origin.completed)));
    }
    events.sort_by_key(|&(position, ..)| position);
    (events.into_iter().map(|(_, event, time)| (event, time))).collect()
}

/// Adds the starts and ends of `faults` that lie between the first and the last event.
fn insert_faults(events: &mut Events, faults: &[&FaultRecord]) {
    let (first, last) = (events[0].1, events[events.len() - 1].1);
    for (index, fault) in faults.iter().enumerate() {
        // Where timestamps are equal, the fault includes the other event.
        let start = fault.start.map(|start| start.nanos());
        if start > first {
            let at = events.partition_point(|&(_, time)| time < start);
            events.insert(at, (Event::FaultStart(index), start));
        }
        let end = fault.end.map(|end| end.nanos());
        if end.is_some() && end < last {
            let at = events.partition_point(|&(_, time)| time <= end);
            events.insert(at, (Event::FaultEnd(index), end));
        }
    }
}

/// Adds the points of `order`, each as late as its own and all later completions allow.
fn insert_points(events: &mut Events, order: &[usize]) {
    let mut at = events.len();
    for &index in order.iter().rev() {
        let completion = (events.iter()).position(|&(event, _)| event == Event::Completion(index));
        at = at.min(completion.unwrap_or(at));
        events.insert(at, (Event::Point(index), None));
    }
}

/// The layout of a drawing.
struct Timeline<'a> {
    register: &'a Register,
    cluster: Cluster<'a>,
    faults: Vec<&'a FaultRecord>,
    /// For each fault, the row of its label. Faults in one row do not overlap.
    fault_rows: Vec<usize>,
    /// The valid order, as indices into the operations.
    order: Vec<usize>,
    /// The operations of each lane. They have the same client and node, and do not overlap.
    lanes: Vec<Vec<usize>>,
    events: Events,
    /// The horizontal position of each event that has been placed so far.
    columns: Vec<usize>,
    width: usize,
}

impl<'a> Timeline<'a> {
    fn new(register: &'a Register, faults: Vec<&'a FaultRecord>, cluster: Cluster<'a>) -> Self {
        let operations = &register.operations;
        let position = |&index: &usize| (operations.iter()).position(|it| it.origin.index == index);
        let order: Vec<usize> = register.order.iter().filter_map(position).collect();
        let mut events = operation_events(operations);
        insert_faults(&mut events, &faults);
        insert_points(&mut events, &order);
        let mut timeline = Timeline {
            register,
            cluster,
            fault_rows: assign_rows(&faults),
            faults,
            order,
            lanes: assign_lanes(operations),
            events,
            columns: Vec::new(),
            width: 0,
        };
        timeline.place_columns();
        timeline
    }

    fn place_columns(&mut self) {
        for column in 0..self.events.len() {
            let next = self.columns.last().map_or(MARGIN, |last| last + MIN_GAP);
            let x = next.max(self.leftmost(self.events[column].0));
            self.columns.push(x);
        }
        // Operations and faults that do not end extend to the right edge.
        let ends = (0..self.register.operations.len()).map(Event::Completion);
        let ends = ends.chain((0..self.faults.len()).map(Event::FaultEnd));
        let last = self.columns.last().map_or(0, |last| last + MARGIN);
        let values = self.values();
        let last_value = values.last().map(|(x, value)| x + padded_width(value));
        let natural =
            (ends.map(|event| self.leftmost(event)).chain(last_value)).fold(last, usize::max);
        self.width = natural.max(MIN_WIDTH);
        for x in &mut self.columns {
            *x = *x * self.width / natural;
        }
    }

    /// Returns the leftmost position of `event` that leaves room for the labels before it.
    fn leftmost(&self, event: Event) -> usize {
        match event {
            Event::Invocation(_) | Event::FaultStart(_) => 0,
            Event::Completion(index) => {
                let point = self.x(Event::Point(index));
                point.map_or(self.label_end(index), |x| x + MIN_GAP)
            }
            Event::Point(index) => {
                let value = self
                    .values()
                    .pop()
                    .map(|(x, value)| x + padded_width(&value));
                let point = (self.order.iter()).filter_map(|&other| self.x(Event::Point(other)));
                let point = point.max().map(|x| x + 2 * POINT_RADIUS + PADDING);
                (self.label_end(index) + POINT_RADIUS).max(value.max(point).unwrap_or(0))
            }
            Event::FaultEnd(index) => {
                self.x(Event::FaultStart(index)).unwrap_or(0)
                    + padded_width(&self.fault_label(index))
            }
        }
    }

    fn x(&self, event: Event) -> Option<usize> {
        let column = self.events.iter().position(|&(other, _)| other == event)?;
        self.columns.get(column).copied()
    }

    fn is_offender(&self, index: usize) -> bool {
        self.register.operations[index].origin.index == self.register.offender
    }

    fn label(&self, index: usize) -> String {
        let mark = if self.is_offender(index) { "✗ " } else { "" };
        format!("{mark}{}", label(&self.register.operations[index]))
    }

    fn label_end(&self, index: usize) -> usize {
        self.span(index).0 + padded_width(&self.label(index))
    }

    fn fault_label(&self, index: usize) -> String {
        abbreviate(&self.faults[index].summary, MAX_FAULT_CHARS)
    }

    /// Returns the left and right edge of an operation.
    fn span(&self, index: usize) -> (usize, usize) {
        let left = self.x(Event::Invocation(index)).unwrap_or(0);
        (left, self.x(Event::Completion(index)).unwrap_or(self.width))
    }

    /// Returns the successive values of the register in the valid order, with their left edges.
    fn values(&self) -> Vec<(usize, String)> {
        let initial = self.register.initial.iter().map(|value| (0, value));
        let results = self.order.iter().filter_map(|&index| {
            let value = match &self.register.operations[index].action {
                Action::Read { value } | Action::Write { value } => value,
                Action::Cas { to, .. } => to,
                Action::RejectedCas { .. } => return None,
            };
            Some((self.x(Event::Point(index))?, value))
        });
        let mut values: Vec<(usize, &String)> = initial.chain(results).collect();
        values.dedup_by_key(|(_, value)| *value);
        (values.into_iter().map(|(x, value)| (x, name(value)))).collect()
    }

    /// Returns the top edge of a lane. The register's value follows the last lane.
    fn top(&self, lane: usize) -> usize {
        let rows = self.fault_rows.iter().max().map_or(0, |last| last + 1);
        rows * FAULT_HEIGHT + lane * LANE_HEIGHT
    }

    /// Returns the vertical center of an operation.
    fn y(&self, index: usize) -> usize {
        let lane = self.lanes.iter().position(|lane| lane.contains(&index));
        self.top(lane.unwrap_or(0)) + LANE_HEIGHT / 2
    }

    fn height(&self) -> usize {
        let has_times = self.events.iter().any(|(_, time)| time.is_some());
        self.top(self.lanes.len() + 1) + if has_times { AXIS_HEIGHT } else { 0 }
    }

    /// Draws the names of the lanes. They are a separate image, which does not scroll.
    fn lane_names(&self) -> Markup {
        let names = self.lanes.iter().map(|lane| {
            let origin = &self.register.operations[lane[0]].origin;
            let blamed = lane.iter().any(|&index| self.is_offender(index));
            (super::client_and_node(origin), blamed)
        });
        let names: Vec<(String, bool)> = names.chain([("value".to_owned(), false)]).collect();
        let width = names.iter().map(|(name, _)| padded_width(name)).max();
        html! {
            svg.lane-names width=[width] height=(self.height()) {
                @for (lane, (name, blamed)) in names.iter().enumerate() {
                    text.offender[*blamed] x="0" y=(self.top(lane) + LANE_HEIGHT / 2) { (name) }
                }
            }
        }
    }

    fn drawing(&self, heading: &str) -> Markup {
        let (width, height) = (self.width, self.height());
        let points = self
            .order
            .iter()
            .filter_map(|&index| Some((self.x(Event::Point(index))?, self.y(index))));
        let points: Vec<(usize, usize)> = points.collect();
        let path: Vec<String> = points.iter().map(|(x, y)| format!("{x},{y}")).collect();
        let operations = 0..self.register.operations.len();
        html! {
            svg.history role="img" aria-label=(heading) width=(width) height=(height)
                viewBox={ "0 0 " (width) " " (height) } {
                @for index in 0..self.faults.len() { (self.fault(index)) }
                @for lane in 0..=self.lanes.len() {
                    line.rule x1="0" x2=(width) y1=(self.top(lane)) y2=(self.top(lane)) {}
                }
                (self.axis())
                (self.value_lane())
                polyline.order points=(path.join(" ")) {}
                @for index in operations { (self.operation(index)) }
                @for (step, (x, y)) in (1..).zip(points) {
                    g.step {
                        circle cx=(x) cy=(y) r=(POINT_RADIUS) {}
                        text x=(x) y=(y) { (step) }
                    }
                }
            }
        }
    }

    fn operation(&self, index: usize) -> Markup {
        let operation = &self.register.operations[index];
        let ((left, right), y) = (self.span(index), self.y(index));
        let (offender, open) = (self.is_offender(index), operation.end.is_none());
        let unused = !offender && !self.order.contains(&index);
        // An indeterminate operation is a line to the right edge. The line can be very long, so
        // the label is at the point where the operation takes effect.
        let label_width = padded_width(&self.label(index));
        let (start, width) = match self.x(Event::Point(index)) {
            _ if !open => (left, right.saturating_sub(left)),
            Some(point) => (
                point.saturating_sub(label_width + POINT_RADIUS),
                label_width + POINT_RADIUS + MIN_GAP,
            ),
            None => (left, label_width),
        };
        html! {
            g.operation.offender[offender].open[open].unused[unused]
                data-index=(operation.origin.index) {
                title { (label(operation)) ": " (describe_origin(&operation.origin)) }
                @if open { path d={ "M" (left) "," (y - 7) " v14 m0,-7 H" (right) } {} }
                rect x=(start) y=(y - BAR_HEIGHT / 2) width=(width) height=(BAR_HEIGHT) rx="4" {}
                text x=(start + PADDING) y=(y) { (self.label(index)) }
            }
        }
    }

    /// Draws the register's values, and the offender's interval across them.
    fn value_lane(&self) -> Markup {
        let values = self.values();
        let ends = values.iter().skip(1).map(|&(x, _)| x).chain([self.width]);
        let y = self.top(self.lanes.len()) + LANE_HEIGHT / 2;
        let offender = (0..self.register.operations.len()).find(|&index| self.is_offender(index));
        html! {
            @for ((left, value), right) in values.iter().zip(ends) {
                g.value {
                    rect x=(left) y=(y - BAR_HEIGHT / 2) width=(right.saturating_sub(*left))
                        height=(BAR_HEIGHT) {}
                    text x=(left + PADDING) y=(y) { (value) }
                }
            }
            @if let Some(index) = offender {
                @let (left, right) = self.span(index);
                rect.window x=(left) y=(self.y(index)) width=(right.saturating_sub(left))
                    height=(y + BAR_HEIGHT / 2 - self.y(index)) {}
            }
        }
    }

    fn fault(&self, index: usize) -> Markup {
        let fault = self.faults[index];
        let left = self.x(Event::FaultStart(index)).unwrap_or(0);
        let right = self.x(Event::FaultEnd(index)).unwrap_or(self.width);
        let (top, width) = (
            self.fault_rows[index] * FAULT_HEIGHT,
            right.saturating_sub(left),
        );
        let is_target = |lane: &usize| {
            let node = &self.register.operations[self.lanes[*lane][0]].origin.node;
            node.as_ref().is_some_and(|node| {
                fault.scope.nodes.contains(node)
                    || caption::side(fault, node, self.cluster) == Some(Side::Minority)
            })
        };
        html! {
            g.fault {
                title {
                    (safe(&fault.name)) ": " (safe(&fault.summary))
                    @if let Some(start) = fault.start { ", from " (start) }
                    @if let Some(end) = fault.end { " to " (end) }
                }
                rect.shade x=(left) y=(top) width=(width)
                    height=(self.top(self.lanes.len()) - top) {}
                @for lane in (0..self.lanes.len()).filter(is_target) {
                    rect.target x=(left) y=(self.top(lane)) width=(width) height=(LANE_HEIGHT) {}
                }
                rect.head x=(left) y=(top) width=(width) height=(FAULT_HEIGHT - 2) {}
                // The view starts at the right end, so the label is there too.
                text x=(right.saturating_sub(PADDING)) y=(top + FAULT_HEIGHT / 2 - 1) {
                    (self.fault_label(index))
                }
            }
        }
    }

    /// Draws as many timestamps as fit, starting with those of the offender and the faults.
    fn axis(&self) -> Markup {
        let timed = self.events.iter().zip(&self.columns);
        let mut timed: Vec<(Event, String, usize)> = timed
            .filter_map(|(&(event, time), &x)| Some((event, timestamp(time?), x)))
            .collect();
        timed.sort_by_key(|&(event, ..)| match event {
            Event::Invocation(index) | Event::Completion(index) if self.is_offender(index) => 0,
            Event::FaultStart(_) | Event::FaultEnd(_) => 1,
            _ => 2,
        });
        // Each tick has its position, its text and the center of the text.
        let mut ticks: Vec<(usize, String, usize)> = Vec::new();
        for (_, text, x) in timed {
            let width = text_width(&text);
            let center = x.max(width / 2).min(self.width.saturating_sub(width / 2));
            if ticks.iter().all(|(_, shown, other)| {
                *shown != text && center.abs_diff(*other) > width + PADDING
            }) {
                ticks.push((x, text, center));
            }
        }
        let bottom = self.top(self.lanes.len() + 1);
        html! {
            @for (x, text, center) in ticks {
                g.tick {
                    line x1=(x) x2=(x) y1=(self.top(0)) y2=(bottom + 2) {}
                    text x=(center) y=(bottom + AXIS_HEIGHT / 2) { (text) }
                }
            }
        }
    }
}

fn padded_width(text: &str) -> usize {
    text_width(text) + 2 * PADDING
}

/// Returns the first free row for each of `faults`, which are sorted by their start.
fn assign_rows(faults: &[&FaultRecord]) -> Vec<usize> {
    let mut ends = Vec::new();
    let row = |fault: &&FaultRecord| {
        let free = ends.iter().position(|&end| Some(end) < fault.start);
        let row = free.unwrap_or(ends.len());
        ends.resize(ends.len().max(row + 1), Time::ZERO);
        ends[row] = fault.end.unwrap_or(Time::MAX);
        row
    };
    faults.iter().map(row).collect()
}

/// Groups operations by client and node, and sorts the groups by node. A client gets another lane
/// if it continues after an indeterminate operation, which never ends.
fn assign_lanes(operations: &[RegisterOperation]) -> Vec<Vec<usize>> {
    let owner = |index: usize| {
        let origin = &operations[index].origin;
        // Comparing the lengths first puts n2 before n10.
        let node = origin.node.as_deref().unwrap_or_default();
        (node.len(), node, origin.client)
    };
    let mut lanes: Vec<Vec<usize>> = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        let free = lanes.iter_mut().find(|lane| {
            let last = lane[lane.len() - 1];
            let ended = (operations[last].end).is_some_and(|end| end < operation.begin);
            ended && owner(last) == owner(index)
        });
        match free {
            Some(lane) => lane.push(index),
            None => lanes.push(vec![index]),
        }
    }
    lanes.sort_by_key(|lane| owner(lane[0]));
    lanes
}
