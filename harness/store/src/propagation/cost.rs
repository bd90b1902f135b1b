//! What a latency or a number of messages is made of, to be told where it misses its limit.

use std::time::Duration;

use swelkie_checkers::{Element, Figure, Figures, History};
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::short_duration;

use super::Propagation;

/// Messages between nodes and services.
#[derive(Clone, Copy, Default)]
pub(super) struct Usage {
    /// Those that carried elements.
    pub carrying: u64,
    /// Those of them that brought a new one to their receiver.
    pub new: u64,
}

impl Propagation {
    /// What a figure of this name is made of, in a sentence. None if it measures something else,
    /// or if the journal does not tell.
    #[must_use]
    pub fn cost(&self, figure: &str, history: &History, figures: &Figures) -> Option<String> {
        if self.left_out || self.usage.new == 0 {
            return None;
        }
        let text = if figure.ends_with(".msgs-per-op") {
            self.of_messages(figures.get("net.servers.msgs")?.as_f64())
        } else {
            let (workload, quantile) = figure.split_once(".stable-latency.")?;
            let time = format!("{workload}.carried.time-to-all.{quantile}");
            self.of_latency(figures.get(&time)?, history)?
        };
        let guess = " (a guess at what these messages carry)";
        Some(text + if self.exact { "" } else { guess })
    }

    fn of_messages(&self, all: f64) -> String {
        let share = |count: u64| (count as f64 / all * 100.0).round();
        let (new, carrying) = (share(self.usage.new), share(self.usage.carrying));
        format!(
            "{new} % of the messages between nodes brought something new, {} % nothing new, {} % nothing that clients had sent",
            carrying - new,
            100.0 - carrying,
        )
    }

    /// Told of an element that took as long as this quantile of all of them.
    fn of_latency(&self, time: Figure, history: &History) -> Option<String> {
        let last = |element: Element| {
            let asked = self.known.asked(element).filter(|asked| !asked.failed)?;
            let nodes = (0..history.nodes.len()).filter(|&node| history.nodes[node].judged);
            let arrivals = nodes.map(|node| Some((self.arrivals.first(element, node)?, node)));
            let (at, node) = arrivals.collect::<Option<Vec<_>>>()?.into_iter().max()?;
            let took = at.saturating_sub(asked.invoked);
            (time == Figure::Duration(took)).then_some((element, node, Duration::from_nanos(took)))
        };
        let (element, node, took) = (0..self.known.bound() as Element).find_map(last)?;
        let under_way = self.arrivals.under_way(element, node);
        Some(format!(
            "{} came to the last node, {}, after {}: {}, {} in flight, {} waiting",
            short(history.elements.text(element)),
            history.nodes[node].name,
            short_duration(took),
            counted(self.arrivals.hops(element, node), "hop", "hops"),
            short_duration(under_way),
            short_duration(took.saturating_sub(under_way)),
        ))
    }
}
