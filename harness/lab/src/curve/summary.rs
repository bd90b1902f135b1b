//! The table of a curve, and the sentences that summarize it.

use std::io::{self, Write};
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, grouped, list, three_digits};
use swelkie_protocol::units::{exact_fraction, percent, short_duration};

use super::baselines::Sampling;
use super::rows::{Figures, Row, Side, best, borders, cheapest, tail};
use super::steps::Step;
use super::{Curve, SAMPLING, SAMPLING_PARAMETER, SAMPLING_SPEC, VALUES_PER_RUN, steps};
use crate::experiment::conclusion::describe_setting;
use crate::experiment::table::{NO_DATA, Table, format_optional};
use crate::threshold::FLOODING;

/// The factor between two costs that counts as a difference. The cost of a setting is a mean over
/// hundreds of values, which varies by less.
const COST_MARGIN: f64 = 1.03;

impl Curve {
    /// Returns the sentences that summarize the [table](Curve::table).
    #[must_use]
    pub fn conclusion(&self) -> Vec<String> {
        let rows = self.rows();
        let mut sentences = Vec::new();
        if !self.is_finished {
            sentences.push("The search did not finish. These are its results so far.".to_owned());
        }
        sentences.push(self.answer());

        let short = borders(&rows, Side::Short);
        let short: Vec<String> = short.iter().map(|row| self.label(row)).collect();
        let undecided = self.undecided_ranges(&rows);
        let mut limits = Vec::new();
        if !short.is_empty() {
            limits.push(format!("{} fell short.", list(&short, short.len())));
        }
        if !undecided.is_empty() {
            let settings = list(&undecided, undecided.len());
            limits.push(format!("The runs leave {settings} undecided."));
            if self.is_finished {
                let runs = self.suggested_runs(&rows);
                limits.push(format!(
                    "--trials {} allows {} runs per setting.",
                    runs * VALUES_PER_RUN,
                    grouped(runs)
                ));
            }
        }
        if !limits.is_empty() {
            sentences.push(limits.join(" "));
        }

        let recommended = cheapest(&rows);
        if let Some(row) = recommended.or(best(&rows))
            && row.is_flawless()
        {
            sentences.push(format!(
                "At {}, no value was lost in {}. More runs may still reveal a rare failure.",
                self.label(row),
                counted(row.figures.runs, "run", "runs")
            ));
        }
        sentences.extend(recommended.and_then(|row| self.compare_with_sampling(row, &rows)));
        sentences
    }

    /// Returns a limit on runs that goes well beyond those of the undecided rows, and that confirms a
    /// flawless setting even if each run is worth only one trial.
    fn suggested_runs(&self, rows: &[Row]) -> u64 {
        let flawless = (libm::log(tail(1.0)) / libm::log(self.target())).ceil() as u64;
        let undecided = rows.iter().filter(|row| row.verdict.is_none());
        let so_far = undecided
            .map(|row| row.figures.runs)
            .chain(self.requested_runs());
        so_far
            .map(|runs| 2 * runs)
            .fold(flawless, u64::max)
            .next_multiple_of(100)
    }

    /// Returns the sentence of the [conclusion](Curve::conclusion) that says which settings are enough.
    #[must_use]
    pub fn answer(&self) -> String {
        let rows = self.rows();
        let parameter = &self.question.parameter;
        let is_enough = |row: &Row| row.verdict == Some(Side::Enough);
        let enough: Vec<String> = rows
            .chunk_by(|left, right| left.verdict == right.verdict)
            .filter(|stretch| is_enough(&stretch[0]))
            .map(|stretch| self.range(stretch[0].candidate, stretch[stretch.len() - 1].candidate))
            .collect();
        let subject = if rows.iter().filter(|row| is_enough(row)).count() > 1 {
            format!(
                "the settings tested in {} were",
                list(&enough, enough.len())
            )
        } else if let [only] = enough.as_slice() {
            format!("{only} was")
        } else if rows.iter().all(|row| row.verdict == Some(Side::Short)) {
            format!("no tested setting of {parameter} was")
        } else {
            format!("the runs do not show which {parameter} is")
        };
        format!(
            "{}, {subject} enough for {} of the values to reach all nodes within {} s of the last \
             broadcast.",
            self.setting(),
            exact_fraction(self.target()),
            self.wait().as_secs_f64()
        )
    }

    /// Returns the line that tells the progress of this search from that of others.
    #[must_use]
    pub fn heading(&self) -> String {
        let nodes = counted(self.question.sampling.cell.nodes.into(), "node", "nodes");
        format!("{nodes}, target {}:", exact_fraction(self.target()))
    }

    /// Describes the conditions, as in `On a grid of 25 nodes`.
    pub(crate) fn setting(&self) -> String {
        describe_setting(&self.question.sampling.cell, &[])
    }

    /// Returns the longest wait of any run.
    fn wait(&self) -> Duration {
        let waits = self.runs.values().flatten().map(|run| run.wait);
        waits.max().unwrap_or_default()
    }

    /// Formats each stretch of undecided rows, widened by the untested settings on both sides.
    fn undecided_ranges(&self, rows: &[Row]) -> Vec<String> {
        let decided = rows.iter().filter(|row| row.verdict.is_some());
        let ends = decided
            .map(|row| row.candidate)
            .chain([self.question.candidates.len()]);
        let mut ranges = Vec::new();
        let mut start = 0;
        for end in ends {
            if rows.iter().any(|row| (start..end).contains(&row.candidate)) {
                ranges.push(self.range(start, end - 1));
            }
            start = end + 1;
        }
        ranges
    }

    /// Formats the candidates from `first` to `last`, as in `p=0.37 to 0.53` or `p=0.37`.
    fn range(&self, first: usize, last: usize) -> String {
        let ends = [first, last].into_iter().dedup();
        let values = ends
            .map(|end| self.question.candidates.format(end))
            .join(" to ");
        format!("{}={values}", self.question.parameter)
    }

    fn label(&self, row: &Row) -> String {
        self.range(row.candidate, row.candidate)
    }

    /// Says whether the `recommended` row beats sampling, if both have a cost.
    fn compare_with_sampling(&self, recommended: &Row, rows: &[Row]) -> Option<String> {
        let Sampling {
            figures,
            least_cost,
            ..
        } = self.baselines.as_ref()?.sampling.as_ref()?;

        // Both thresholds are only known within a range, so one range must be below the other.
        let verdict = if recommended.figures.cost? * COST_MARGIN < *least_cost {
            "The node is cheaper than sampling"
        } else if self.is_finished && figures.cost? * COST_MARGIN < least_possible_cost(rows) {
            "Sampling is cheaper"
        } else {
            "The runs do not show whether the node is cheaper than sampling"
        };
        Some(format!(
            "{verdict}: a value takes {} at {}, and {} with `{SAMPLING}`.",
            describe_cost(&recommended.figures)?,
            self.label(recommended),
            describe_cost(figures)?
        ))
    }

    /// Describes the runs that come next, as in `k=7, runs 9 to 16`.
    #[must_use]
    pub fn next_runs(&self) -> Option<String> {
        let Step { candidate, runs } = steps::next(self)?;
        let so_far = self.runs.get(&candidate).map_or(0, Vec::len) as u64;
        let setting = self.range(candidate, candidate);
        Some(match runs {
            1 => format!("{setting}, run {}", so_far + 1),
            _ => format!("{setting}, runs {} to {}", so_far + 1, so_far + runs),
        })
    }

    /// Returns the line with which a row is reported while the search runs.
    pub(super) fn progress_line(&self, row: &Row) -> String {
        let candidates = &self.question.candidates;
        let widest = candidates.format(candidates.len() - 1).len();
        let width = self.question.parameter.len() + 1 + widest;
        let mut line = format!(
            "{:width$} {:>6} of {:>6} values reached all",
            self.label(row),
            format_share(row.share()),
            grouped(row.figures.reached_all.trials)
        );
        if let Some(time) = row.figures.time {
            line += &format!(", median {}", short_duration(time));
        }
        if let Some(cost) = row.figures.cost {
            line += &format!(", {} messages each", three_digits(cost));
        }
        line
    }

    /// Returns the rows of the sweep, the extremes, and the rows that the conclusion names.
    fn shown_rows(&self) -> Vec<Row> {
        let mut rows = self.rows();
        let mut shown = steps::sweep(self);
        for stretch in rows.chunk_by(|left, right| left.verdict == right.verdict) {
            shown.extend([stretch[0].candidate, stretch[stretch.len() - 1].candidate]);
        }
        let worst = rows
            .iter()
            .min_by(|left, right| left.share().total_cmp(&right.share()));
        let notable = [cheapest(&rows).or(best(&rows)), worst];
        shown.extend(notable.into_iter().flatten().map(|row| row.candidate));

        rows.retain(|row| shown.contains(&row.candidate));
        rows
    }

    fn baseline_rows(&self) -> Vec<(String, Figures)> {
        let mut rows = Vec::new();
        if let Some(baselines) = &self.baselines {
            if let Some(sampling) = &baselines.sampling {
                let name = format!(
                    "{SAMPLING_SPEC},{SAMPLING_PARAMETER}={}",
                    sampling.probability
                );
                rows.push((name, sampling.figures));
            }
            rows.push((FLOODING.to_owned(), baselines.flooding));
        }
        rows
    }

    /// Returns a short table of settings, followed by the baselines.
    #[must_use]
    pub fn table(&self) -> Table {
        let settings = self
            .shown_rows()
            .into_iter()
            .map(|row| (self.label(&row), row.figures));
        let mut rows = Vec::new();
        for (name, figures) in settings.chain(self.baseline_rows()) {
            let mark = if figures.is_spreading { " *" } else { "" };
            rows.push(vec![
                name + mark,
                format_share(figures.share()),
                figures.cost.map_or(NO_DATA.to_owned(), three_digits),
                figures.time.map_or(NO_DATA.to_owned(), short_duration),
                grouped(figures.reached_all.trials),
                grouped(figures.runs),
            ]);
        }

        let headers = [
            "setting",
            "reached all",
            "messages per value",
            "median time",
            "values",
            "runs",
        ];
        Table {
            headers: headers.map(str::to_owned).to_vec(),
            rows,
            text_columns: 1,
        }
    }

    /// Returns the lines that belong below the table.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let shown: Vec<Figures> = self.shown_rows().iter().map(|row| row.figures).collect();
        let mut notes = Vec::new();
        if shown.iter().any(|row| row.is_spreading) {
            notes.push("* Values were still spreading late in the wait. A longer --recovery may deliver more.");
        } else if shown
            .iter()
            .any(|row| row.cost.is_none() && row.share() < 1.0)
        {
            notes.push("Where values were lost and nodes kept sending, a longer --recovery may deliver more.");
        }
        if shown.iter().any(|row| row.cost.is_none()) {
            notes.push(
                "Messages have no total where the nodes were still sending late in the wait.",
            );
        }
        if shown
            .iter()
            .any(|row| row.time.is_none() && row.share() > 0.0)
        {
            notes.push(
                "Times are missing where the values could not be followed through the messages.",
            );
        }
        if self
            .runs
            .values()
            .flatten()
            .any(|run| run.acknowledged < VALUES_PER_RUN)
        {
            notes.push("Some values count as lost because the nodes refused them, or were too slow for --rate.");
        }

        let mut notes: Vec<String> = notes.into_iter().map(str::to_owned).collect();
        let origin = if self.wait() > self.question.recovery {
            "longer than --recovery, to let values cross this network"
        } else {
            "--recovery"
        };
        notes.push(format!(
            "Each run of the node: {VALUES_PER_RUN} values at {} per second (--rate), then a wait of {} s ({origin}).",
            self.question.rate,
            self.wait().as_secs_f64()
        ));
        if let Some(baselines) = &self.baselines {
            notes.push(match baselines.sampling {
                Some(_) => format!(
                    "The baseline is `{SAMPLING_SPEC}`, with the smallest probability that was found to be enough."
                ),
                None => format!("No probability was found to be enough for `{SAMPLING}`."),
            });
        }
        notes
    }
}

/// Returns the lowest cost that a sufficient setting within the bounds may have. An unknown cost
/// counts as zero.
fn least_possible_cost(rows: &[Row]) -> f64 {
    let mut bounding: Vec<&Row> = rows
        .iter()
        .filter(|row| row.verdict != Some(Side::Short))
        .collect();
    // The untried settings next to a row that fell short may cost as little as that row.
    for (low, high) in rows.iter().tuple_windows() {
        if low.verdict != high.verdict && high.candidate - low.candidate > 1 {
            bounding.extend([low, high]);
        }
    }
    let costs = bounding.iter().map(|row| row.figures.cost.unwrap_or(0.0));
    costs.fold(f64::INFINITY, f64::min)
}

/// Formats a share with a decimal, which tells the settings around a target apart.
fn format_share(share: f64) -> String {
    if (0.1..=0.9).contains(&share) {
        format!("{:.1}%", share * 100.0)
    } else {
        percent(share)
    }
}

/// Returns a text such as `13.9 messages and 4.00 ms`, or `None` if the cost is unknown.
fn describe_cost(figures: &Figures) -> Option<String> {
    let messages = format!("{} messages", three_digits(figures.cost?));
    Some(match figures.time {
        Some(time) => format!("{messages} and {}", short_duration(time)),
        None => messages,
    })
}

/// Writes every setting and baseline of `curves` as CSV. What is unknown is an empty field.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn write_csv(curves: &[Curve], out: impl Write) -> io::Result<()> {
    let mut csv = csv::Writer::from_writer(out);
    csv.write_record([
        "nodes",
        "target",
        "setting",
        "enough",
        "reached-all",
        "messages-per-value",
        "median-ms",
        "still-spreading",
        "values",
        "runs",
    ])?;

    for curve in curves {
        let settings = curve
            .rows()
            .into_iter()
            .map(|row| (curve.label(&row), row.figures, row.verdict));
        let baselines = curve
            .baseline_rows()
            .into_iter()
            .map(|(name, figures)| (name, figures, None));
        for (name, figures, verdict) in settings.chain(baselines) {
            csv.write_record([
                curve.question.sampling.cell.nodes.to_string(),
                curve.target().to_string(),
                name,
                format_optional(verdict.map(|side| side == Side::Enough)),
                figures.share().to_string(),
                format_optional(figures.cost),
                format_optional(figures.time.map(|time| time.as_nanos() as f64 / 1e6)),
                figures.is_spreading.to_string(),
                figures.reached_all.trials.to_string(),
                figures.runs.to_string(),
            ])?;
        }
    }
    csv.flush()
}
