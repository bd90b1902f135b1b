//! Measures how often the clients of a set have read. Only reads reveal that a value is missing, so a
//! delay that is shorter than the time between two reads can go unnoticed.

use itertools::Itertools as _;

use crate::history::{History, Nanos, Outcome, Phase};
use crate::metrics::{Metric, Metrics};
use crate::set::Rules;

/// Sets `<prefix>.read-gap`, unless fewer than two reads of the main phase succeeded. It is the median
/// time between those reads, on any nodes, or their median duration if that is longer.
///
/// In the median, a gap between two successful reads counts once for each read that was attempted
/// in it. Otherwise, nodes that serve a few reads and then refuse all others would have a short
/// median.
pub(crate) fn measure_read_gap(history: &History, rules: &Rules, metrics: &mut Metrics) {
    let reads: Vec<_> = history
        .operations
        .iter()
        .filter(|operation| operation.f == rules.read && operation.phase == Phase::Main)
        .collect();
    let successes: Vec<usize> = reads
        .iter()
        .positions(|read| read.outcome == Outcome::Ok)
        .collect();
    if successes.len() < 2 {
        return;
    }

    // Also measure how long the reads took. A stable latency ends when the last read that omits the
    // value is invoked. A node that holds each read back until the value has arrived never omits
    // it, so its latency would look like zero.
    let durations = successes
        .iter()
        .filter_map(|&index| Some(reads[index].completed?.saturating_sub(reads[index].invoked)))
        .collect();

    // The first and the last attempt bound the gaps before and after all successes.
    let bounds = [0].into_iter().chain(successes).chain([reads.len() - 1]);
    let mut gaps = Vec::new();
    for (start, end) in bounds.tuple_windows() {
        let gap = reads[end].invoked.saturating_sub(reads[start].invoked);
        gaps.extend(std::iter::repeat_n(gap, end - start));
    }

    let resolution = median(gaps).max(median(durations));
    metrics.set(
        format!("{}.read-gap", rules.prefix),
        Metric::Duration(resolution),
    );
}

/// Returns the lower median of `times`, which must not be empty.
fn median(mut times: Vec<Nanos>) -> Nanos {
    times.sort_unstable();
    times[(times.len() - 1) / 2]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, fail, ms, ok};

    /// Returns the gap of a history with a read every 10 ms, which succeeds at each `+`.
    fn gap(reads: &str) -> Option<Nanos> {
        gap_with_duration(reads, 1)
    }

    fn gap_with_duration(reads: &str, duration_ms: u64) -> Option<Nanos> {
        let mut builder = HistoryBuilder::new(2);
        for (index, outcome) in reads.chars().enumerate() {
            let span = if outcome == '+' { ok } else { fail };
            let time = 10 * index as u64;
            builder.read(index % 2, Phase::Main, span(time, time + duration_ms), &[]);
        }
        builder.read(0, Phase::Final, ok(1000, 1001), &[]);

        let mut metrics = Metrics::default();
        measure_read_gap(&builder.build(), &Rules::G_SET, &mut metrics);
        metrics.get("g-set.read-gap")?.range()?.at_most
    }

    #[test]
    fn gap_is_between_the_successful_reads_of_all_nodes_under_load() {
        assert_eq!(gap("+++++"), Some(ms(10)));
        assert_eq!(gap("+-+-+-"), Some(ms(20)));
        for reads in ["", "----", "-+--"] {
            assert_eq!(gap(reads), None, "{reads}");
        }
    }

    #[test]
    fn slow_reads_resolve_no_less_than_their_duration() {
        assert_eq!(gap_with_duration("+++++", 300), Some(ms(300)));
    }

    #[test]
    fn outage_counts_only_if_it_covers_most_attempts() {
        assert_eq!(gap("++++---++++"), Some(ms(10)));
        assert_eq!(gap("+++-------"), Some(ms(70)));
        assert_eq!(gap("-------+++"), Some(ms(70)));
    }
}
