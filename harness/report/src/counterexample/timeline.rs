//! Draws a history that is not linearizable: the operations on a register, or on one key of a
//! user's model.
//!
//! ```text
//!                            ░░ partition n1 | n0 n2 ░░░░░░░░
//!   n0 c1   [write 4 (1)]    ░░░░░░░░░░░░░░░░░░░░░░░░░░░░░░░░
//!      c2              ╲     ░░[write 1 (2)]░░░░░░░░░░░░░░░░░
//!   n1 c3               ╲────▒▒▒▒▒▒▒▒▒▒▒╱▒▒▒▒▒▒[✗ read 4]▒▒▒▒
//!   value            | 4                | 1
//! ```
//!
//! The *offender*, marked with ✗, is the operation that cannot be linearized. The numbers in
//! parentheses give the *valid order* that the checker found for other operations.
//!
//! The horizontal axis shows the order of events and is not to scale, because an operation of a
//! millisecond must stay readable next to a timeout of seconds. Each event gets a column, which is
//! as far from the previous one as the labels require.

use std::cmp::Reverse;
use std::ops::Range;

use maud::{Html, html};
use swelkie_checkers::counterexample::{Origin, Reason, Register, RegisterOperation};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::timestamp;

use super::caption::{self, Side, label};
use super::{Cluster, Parts, abbreviate, client_and_node, describe_origin, name, text_width};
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
/// The height of the mark at the invocation of an indeterminate operation.
const MARK_HEIGHT: usize = 14;
/// The height of the label of a fault, which leaves a gap to the next row.
const FAULT_LABEL_HEIGHT: usize = FAULT_HEIGHT - 2;
/// A narrower drawing is stretched to this width.
const MIN_WIDTH: usize = 760;

/// The maximum number of faults that are drawn, and the maximum length of their labels.
const MAX_FAULTS: usize = 5;
const MAX_FAULT_CHARS: usize = 36;
/// The maximum length of a model's state.
const MAX_STATE_CHARS: usize = 32;

/// Renders the caption, the drawing and its legend. Returns `None` if the offender is not listed.
pub(super) fn render(register: &Register, heading: &str, cluster: Cluster) -> Option<Parts> {
    let offender = caption::find(register, register.offender)?;

    // Keep the faults closest to the offender, then sort them by start as `assign_rows` requires.
    let mut faults = overlapping_faults_closest_first(register, offender, cluster);
    let omitted_faults = faults.len().saturating_sub(MAX_FAULTS);
    faults.truncate(MAX_FAULTS);
    faults.sort_by_key(|fault| (fault.start, Reverse(fault.end)));

    let timeline = Timeline::new(register, faults, cluster);
    let body = html! {
        div.lanes style={ "--height: " (timeline.height()) "px" } {
            (timeline.lane_names())
            div.pan.from-end tabindex="0" role="region" aria-label="Timeline" {
                (timeline.drawing(heading))
            }
        }
        (timeline.legend())
        p.remark {
            "Time is not to scale. The " @if register.key.is_some() || !has_model(register) { "key's " }
            "other operations do not resolve the conflict, and are not shown."
            (not_shown(register.omitted, "earlier operation", "earlier operations"))
            (not_shown(omitted_faults, "more fault", "more faults"))
        }
    };

    let explanation = caption::explanation(register, offender);
    Some(Parts { explanation, body })
}

/// Returns `true` if the operations were checked against a user's model.
fn has_model(register: &Register) -> bool {
    matches!(register.reason, Reason::Refused { .. })
}

/// Returns a sentence that counts what the drawing omits, or nothing if `count` is zero.
fn not_shown(count: usize, singular: &str, plural: &str) -> Html {
    html! {
        @if count > 0 { " Also not shown: " (counted(count as u64, singular, plural)) "." }
    }
}

/// Returns the faults that overlap the drawn events, starting with the closest to the offender.
fn overlapping_faults_closest_first<'a>(
    register: &Register,
    offender: &RegisterOperation,
    cluster: Cluster<'a>,
) -> Vec<&'a FaultRecord> {
    let events = operation_events(&register.operations);
    let times = events.iter().filter_map(|&(_, time)| time);
    let (Some(first), Some(last)) = (times.clone().min(), times.max()) else {
        return Vec::new();
    };

    let mut faults: Vec<&FaultRecord> = cluster
        .faults
        .iter()
        .filter(|fault| fault.overlaps(Time(first), Time(last)))
        .collect();
    let offender_time = offender.origin.invoked.unwrap_or(last);
    faults.sort_by_key(|fault| distance(fault, offender_time));
    faults
}

/// Returns the nanoseconds between `time` and the interval of `fault`, or 0 if it is inside.
fn distance(fault: &FaultRecord, time: u64) -> u64 {
    let since_end = fault.end.map_or(0, |end| time.saturating_sub(end.nanos()));
    let until_start = fault
        .start
        .map_or(0, |start| start.nanos().saturating_sub(time));
    since_end.max(until_start)
}

/// An event that has its own column in the drawing. The number is an index into the operations or
/// the faults.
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
        if let Some(end) = operation.end {
            events.push((end, Event::Completion(index), origin.completed));
        }
    }

    // Sort by position in the history, because times can be equal or missing.
    events.sort_by_key(|&(position, ..)| position);
    events
        .into_iter()
        .map(|(_, event, time)| (event, time))
        .collect()
}

/// Adds the starts and ends of `faults` that lie between the first and the last event.
fn insert_faults(events: &mut Events, faults: &[&FaultRecord]) {
    let (_, first) = events[0];
    let (_, last) = events[events.len() - 1];
    for (index, fault) in faults.iter().enumerate() {
        // If another event has the same timestamp as the fault's start or end, draw that event
        // inside the fault.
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

/// Adds the point at which each operation of `order` takes effect. Each point is placed as late as
/// possible: before its operation completes, and before the next operation's point.
fn insert_points(events: &mut Events, order: &[usize]) {
    let mut at = events.len();
    for &index in order.iter().rev() {
        let completion = Event::Completion(index);
        if let Some(position) = events.iter().position(|&(event, _)| event == completion) {
            at = at.min(position);
        }
        events.insert(at, (Event::Point(index), None));
    }
}

/// A timestamp on the axis.
struct AxisLabel {
    x: usize,
    text: String,
    /// The center of the text, which differs from `x` near the edges.
    center: usize,
}

impl AxisLabel {
    fn new(time: u64, x: usize, drawing_width: usize) -> AxisLabel {
        let text = timestamp(time);
        // Shift the text so that it is not cut off at either edge.
        let half_width = text_width(&text) / 2;
        let center = x
            .max(half_width)
            .min(drawing_width.saturating_sub(half_width));
        AxisLabel { x, text, center }
    }

    /// Returns `true` if this label neither repeats nor overlaps `other`.
    fn fits_beside(&self, other: &AxisLabel) -> bool {
        let distance = self.center.abs_diff(other.center);
        self.text != other.text && distance > text_width(&self.text) + PADDING
    }
}

/// The priority with which an event gets a timestamp on the axis, from highest to lowest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Importance {
    Offender,
    Fault,
    Other,
}

/// A value that the register has in the valid order.
struct ValueSpan {
    left: usize,
    text: String,
}

impl ValueSpan {
    fn label_end(&self) -> usize {
        self.left + padded_width(&self.text)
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
    /// The operations of each lane (a row of the drawing). They have the same client and node, and
    /// do not overlap.
    lanes: Vec<Vec<usize>>,
    events: Events,
    /// The horizontal position of each event that has been placed so far.
    columns: Vec<usize>,
    width: usize,
}

impl<'a> Timeline<'a> {
    /// Computes the layout. `faults` must be sorted by their start.
    fn new(register: &'a Register, faults: Vec<&'a FaultRecord>, cluster: Cluster<'a>) -> Self {
        let operations = &register.operations;
        // `register.order` holds indices into the history. Convert them to indices into
        // `operations`.
        let order: Vec<usize> = register
            .order
            .iter()
            .filter_map(|&index| {
                operations
                    .iter()
                    .position(|operation| operation.origin.index == index)
            })
            .collect();

        let mut events = operation_events(operations);
        // Faults must be inserted first: they are placed by a binary search on time, and points
        // have no time.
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

    /// Sets the position of each event, and the width of the drawing.
    fn place_columns(&mut self) {
        for column in 0..self.events.len() {
            let (event, _) = self.events[column];
            let after_previous = self.columns.last().map_or(MARGIN, |last| last + MIN_GAP);
            let x = after_previous.max(self.leftmost(event));
            self.columns.push(x);
        }

        // Stretch a narrow drawing to the minimum width.
        let natural_width = self.natural_width();
        self.width = natural_width.max(MIN_WIDTH);
        for x in &mut self.columns {
            *x = *x * self.width / natural_width;
        }
    }

    /// Returns the smallest width that fits all columns and labels.
    fn natural_width(&self) -> usize {
        let after_columns = self.columns.last().map_or(0, |last| last + MARGIN);

        // Operations and faults that do not end extend to the right edge.
        let completions = (0..self.register.operations.len()).map(Event::Completion);
        let fault_ends = (0..self.faults.len()).map(Event::FaultEnd);
        completions
            .chain(fault_ends)
            .map(|event| self.leftmost(event))
            .fold(after_columns, usize::max)
            .max(self.last_value_end())
    }

    /// Returns the right edge of the label of the last value that has been placed.
    fn last_value_end(&self) -> usize {
        self.values().last().map_or(0, ValueSpan::label_end)
    }

    /// Returns the leftmost position of `event` that leaves room for the labels before it.
    ///
    /// Events are placed from left to right, and only those placed so far have a position.
    fn leftmost(&self, event: Event) -> usize {
        match event {
            // A label follows the start of its bar, so a start needs no room.
            Event::Invocation(_) | Event::FaultStart(_) => 0,
            // A bar contains its label, followed by its point if it has one.
            Event::Completion(index) => match self.x(Event::Point(index)) {
                Some(point) => point + MIN_GAP,
                None => self.label_end(index),
            },
            Event::Point(index) => {
                let after_label = self.label_end(index) + POINT_RADIUS;
                let after_previous_point = self
                    .order
                    .iter()
                    .filter_map(|&other| self.x(Event::Point(other)))
                    .max()
                    .map_or(0, |x| x + 2 * POINT_RADIUS + PADDING);
                after_label
                    .max(after_previous_point)
                    .max(self.last_value_end())
            }
            Event::FaultEnd(index) => {
                let left = self.x(Event::FaultStart(index)).unwrap_or(0);
                left + padded_width(&self.fault_label(index))
            }
        }
    }

    /// Returns the position of `event`, or `None` if it has no column or is not placed yet.
    fn x(&self, event: Event) -> Option<usize> {
        let column = self.events.iter().position(|&(other, _)| other == event)?;
        self.columns.get(column).copied()
    }

    fn is_offender(&self, index: usize) -> bool {
        self.register.operations[index].origin.index == self.register.offender
    }

    /// Returns `true` for the offender, and for any other operation that cannot follow the order.
    fn is_refused(&self, index: usize) -> bool {
        let id = self.register.operations[index].origin.index;
        self.is_offender(index)
            || matches!(&self.register.reason, Reason::Refused { others } if others.contains(&id))
    }

    fn label(&self, index: usize) -> String {
        let mark = if self.is_refused(index) { "✗ " } else { "" };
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

    /// Returns the successive values of the register in the valid order.
    fn values(&self) -> Vec<ValueSpan> {
        let initial = self.register.initial.iter().map(|value| (0, value));
        let results = self.order.iter().filter_map(|&index| {
            let value = caption::value_after(&self.register.operations[index])?;
            Some((self.x(Event::Point(index))?, value))
        });

        // Compare the full values, because different ones can have the same abbreviation.
        let mut values: Vec<(usize, &String)> = initial.chain(results).collect();
        values.dedup_by_key(|(_, value)| *value);
        values
            .into_iter()
            .map(|(left, value)| ValueSpan {
                left,
                text: if has_model(self.register) {
                    abbreviate(value, MAX_STATE_CHARS)
                } else {
                    name(value)
                },
            })
            .collect()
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
        let axis_height = if has_times { AXIS_HEIGHT } else { 0 };
        self.top(self.lanes.len() + 1) + axis_height
    }

    /// Returns the origin of the first operation in a lane. All have its client and node.
    fn lane_origin(&self, lane: usize) -> &Origin {
        &self.register.operations[self.lanes[lane][0]].origin
    }

    /// Draws the names of the lanes. They are a separate image, which does not scroll.
    fn lane_names(&self) -> Html {
        let mut names: Vec<String> = (0..self.lanes.len())
            .map(|lane| client_and_node(self.lane_origin(lane)))
            .collect();
        let last_lane = if has_model(self.register) {
            "state"
        } else {
            "value"
        };
        names.push(last_lane.to_owned());

        let widths = names.iter().map(|name| padded_width(name));
        let width = widths.max().unwrap_or_default();
        let offender_lane = self
            .lanes
            .iter()
            .position(|lane| lane.iter().any(|&index| self.is_offender(index)));
        html! {
            svg.lane-names width=(width) height=(self.height())
                viewBox={ "0 0 " (width) " " (self.height()) } {
                @for (lane, name) in names.iter().enumerate() {
                    @let blamed = offender_lane == Some(lane);
                    text.offender[blamed] x="0" y=(self.top(lane) + LANE_HEIGHT / 2) { (name) }
                }
            }
        }
    }

    /// Explains the symbols that occur in the drawing.
    fn legend(&self) -> Html {
        let operations = &self.register.operations;
        html! {
            ul.key {
                @if !self.order.is_empty() {
                    li { span.sample.step { "1" } "longest valid order" }
                }
                li { span.sample.offender {} "cannot be linearized" }
                @if operations.iter().any(|operation| operation.end.is_none()) {
                    li { span.sample.open {} "indeterminate: takes effect at any later time, or never" }
                }
                @if !self.faults.is_empty() {
                    li { span.sample.shade {} "fault, stronger on its targets or the minority" }
                }
            }
        }
    }

    /// Draws the timeline. SVG paints in document order, so the faults come first as the
    /// background, and the numbered points come last.
    fn drawing(&self, heading: &str) -> Html {
        let width = self.width;
        let height = self.height();
        let points: Vec<(usize, usize)> = self
            .order
            .iter()
            .filter_map(|&index| Some((self.x(Event::Point(index))?, self.y(index))))
            .collect();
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

    /// Draws the bar of an operation, which is faint if it is neither the offender nor in the
    /// order.
    fn operation(&self, index: usize) -> Html {
        let operation = &self.register.operations[index];
        let is_offender = self.is_offender(index);
        let is_indeterminate = operation.end.is_none();
        let is_unused = !is_offender && !self.order.contains(&index);
        let bar = self.bar(index);
        let y = self.y(index);

        html! {
            g.operation.offender[is_offender].open[is_indeterminate].unused[is_unused]
                data-index=(operation.origin.index) {
                title { (label(operation)) ": " (describe_origin(&operation.origin)) }
                @if is_indeterminate { path d=(self.indeterminate_line(index)) {} }
                rect x=(bar.start) y=(y - BAR_HEIGHT / 2) width=(bar.len()) height=(BAR_HEIGHT)
                    rx="4" {}
                text x=(bar.start + PADDING) y=(y) { (self.label(index)) }
            }
        }
    }

    /// Returns the horizontal extent of the bar that holds an operation's label.
    fn bar(&self, index: usize) -> Range<usize> {
        let (left, right) = self.span(index);
        if self.register.operations[index].end.is_some() {
            return left..right;
        }

        // An indeterminate operation is a line to the right edge. The line can be very long, so
        // the label is at the point where the operation takes effect.
        let label_width = padded_width(&self.label(index));
        let Some(point) = self.x(Event::Point(index)) else {
            return left..left + label_width;
        };
        let before_point = label_width + POINT_RADIUS;
        let start = point.saturating_sub(before_point);
        start..start + before_point + MIN_GAP
    }

    /// Returns the SVG path of a vertical mark at an invocation, and a line to the right edge.
    fn indeterminate_line(&self, index: usize) -> String {
        let (left, right) = self.span(index);
        let half_mark = MARK_HEIGHT / 2;
        let top = self.y(index) - half_mark;
        format!("M{left},{top} v{MARK_HEIGHT} m0,-{half_mark} H{right}")
    }

    /// Draws the register's values, and the offender's interval across them.
    fn value_lane(&self) -> Html {
        let values = self.values();
        // Each value lasts until the next one begins, and the last one until the right edge.
        let ends = values
            .iter()
            .skip(1)
            .map(|value| value.left)
            .chain([self.width]);

        // The values have an extra lane below those of the operations.
        let value_lane = self.lanes.len();
        let y = self.top(value_lane) + LANE_HEIGHT / 2;
        let offender = (0..self.register.operations.len()).find(|&index| self.is_offender(index));

        html! {
            @for (ValueSpan { left, text }, right) in values.iter().zip(ends) {
                g.value {
                    rect x=(left) y=(y - BAR_HEIGHT / 2) width=(right.saturating_sub(*left))
                        height=(BAR_HEIGHT) {}
                    text x=(left + PADDING) y=(y) { (text) }
                }
            }
            // The window reaches from the offender's bar down to the bottom of the values.
            @if let Some(index) = offender {
                @let (left, right) = self.span(index);
                rect.window x=(left) y=(self.y(index)) width=(right.saturating_sub(left))
                    height=(y + BAR_HEIGHT / 2 - self.y(index)) {}
            }
        }
    }

    /// Draws a fault as a labeled band across the lanes, with extra shading on the lanes of its
    /// targets. A start or end without a column extends the band to the edge of the drawing.
    fn fault(&self, index: usize) -> Html {
        let fault = self.faults[index];
        let left = self.x(Event::FaultStart(index)).unwrap_or(0);
        let right = self.x(Event::FaultEnd(index)).unwrap_or(self.width);
        let width = right.saturating_sub(left);
        let top = self.fault_rows[index] * FAULT_HEIGHT;
        let target_lanes = (0..self.lanes.len()).filter(|&lane| self.is_target(lane, fault));

        html! {
            g.fault {
                title {
                    (safe(&fault.name)) ": " (safe(&fault.summary))
                    @if let Some(start) = fault.start { ", from " (start) }
                    @if let Some(end) = fault.end { " to " (end) }
                }
                rect.shade x=(left) y=(top) width=(width)
                    height=(self.top(self.lanes.len()) - top) {}
                @for lane in target_lanes {
                    rect.target x=(left) y=(self.top(lane)) width=(width) height=(LANE_HEIGHT) {}
                }
                rect.head x=(left) y=(top) width=(width) height=(FAULT_LABEL_HEIGHT) {}
                // Put the label at the right end, because the drawing starts scrolled to the right.
                text x=(right.saturating_sub(PADDING)) y=(top + FAULT_LABEL_HEIGHT / 2) {
                    (self.fault_label(index))
                }
            }
        }
    }

    /// Returns `true` if `fault` targets the node of `lane`, or puts it in a minority.
    fn is_target(&self, lane: usize, fault: &FaultRecord) -> bool {
        let Some(node) = &self.lane_origin(lane).node else {
            return false;
        };
        fault.scope.nodes.contains(node)
            || caption::side(fault, node, self.cluster) == Some(Side::Minority)
    }

    /// Selects as many timestamps for the axis as fit, starting with the most important.
    fn axis_labels(&self) -> Vec<AxisLabel> {
        let mut candidates: Vec<(Importance, AxisLabel)> = Vec::new();
        for (&(event, time), &x) in self.events.iter().zip(&self.columns) {
            if let Some(time) = time {
                candidates.push((self.importance(event), AxisLabel::new(time, x, self.width)));
            }
        }
        candidates.sort_by_key(|&(importance, _)| importance);

        let mut selected: Vec<AxisLabel> = Vec::new();
        for (_, label) in candidates {
            if selected.iter().all(|other| label.fits_beside(other)) {
                selected.push(label);
            }
        }
        selected
    }

    fn importance(&self, event: Event) -> Importance {
        match event {
            Event::Invocation(index) | Event::Completion(index) if self.is_offender(index) => {
                Importance::Offender
            }
            Event::FaultStart(_) | Event::FaultEnd(_) => Importance::Fault,
            _ => Importance::Other,
        }
    }

    fn axis(&self) -> Html {
        let bottom = self.top(self.lanes.len() + 1);
        html! {
            @for AxisLabel { x, text, center } in self.axis_labels() {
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
    // For each row, the end of its last fault.
    let mut row_ends: Vec<Time> = Vec::new();
    let mut rows = Vec::new();
    for fault in faults {
        let end = fault.end.unwrap_or(Time::MAX);
        if let Some(free) = row_ends
            .iter()
            .position(|&row_end| Some(row_end) < fault.start)
        {
            row_ends[free] = end;
            rows.push(free);
        } else {
            rows.push(row_ends.len());
            row_ends.push(end);
        }
    }
    rows
}

/// Groups operations by client and node, and sorts the groups by node. A client gets another lane
/// if it continues after an indeterminate operation, which never ends.
fn assign_lanes(operations: &[RegisterOperation]) -> Vec<Vec<usize>> {
    let mut lanes: Vec<Vec<usize>> = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        let free = lanes.iter_mut().find(|lane| {
            let last = &operations[lane[lane.len() - 1]];
            let has_ended = last.end.is_some_and(|end| end < operation.begin);
            has_ended && lane_key(last) == lane_key(operation)
        });
        match free {
            Some(lane) => lane.push(index),
            None => lanes.push(vec![index]),
        }
    }

    lanes.sort_by_key(|lane| lane_key(&operations[lane[0]]));
    lanes
}

/// Returns a sort key of an operation's node and client. The length puts n2 before n10.
fn lane_key(operation: &RegisterOperation) -> impl Ord {
    let node = operation.origin.node.as_deref().unwrap_or_default();
    (node.len(), node, operation.origin.client)
}
