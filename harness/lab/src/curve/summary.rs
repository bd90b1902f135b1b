//! Presents the measured reliability of a program at each setting of its parameter: as a table, as
//! summary sentences and as CSV. A setting is *enough* if it meets the target reliability, and
//! *flawless* if no broadcast value was lost with it. A *row* holds the measurements of one
//! setting. The *references* are two built-in strategies: flooding and sampling.

use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, grouped, list, quantity, three_digits};
use swelkie_protocol::units::{exact_fraction, percent, short_duration};

use super::rows::{Figures, Row, Side, best, borders, cheapest, tail};
use super::steps::Step;
use super::{Curve, ProgramRun, SAMPLING, VALUES_PER_RUN, steps};
use crate::experiment::conclusion::{describe_conditions, irrelevance, poor_saving};
use crate::experiment::table::{NO_DATA, Table, format_optional};
use crate::spreadsheet::{self, write_row};
use crate::threshold::FLOODING;

/// The two contenders to suggest for a follow-up comparison, once a curve has been measured.
#[derive(Clone, Debug)]
pub struct Rematch {
    /// The best setting of the parameter, formatted as it is passed to the program.
    pub setting: String,
    /// The built-in strategy to compare that setting with, with its parameters.
    pub strategy: String,
}

impl Curve {
    /// Returns the paragraphs that go with the table, such as a warning about different rules.
    #[must_use]
    pub fn remarks(&self) -> Vec<String> {
        let rows = self.rows();
        let mut paragraphs = Vec::new();

        if self.references.is_some() && self.all_runs().any(|run| run.left_topology) {
            paragraphs.push(format!(
                "Your node played by different rules: it sent messages to nodes that are not its \
                 neighbors, while `{SAMPLING}` and `{FLOODING}` kept to the topology. To put them on \
                 equal terms, pass --topology total."
            ));
        }
        // The other paragraphs qualify the answer, and an unfinished search has none.
        if !self.is_finished {
            paragraphs.extend(self.describe_undecided(&rows));
            return paragraphs;
        }
        if rows.len() > 1 && rows.iter().all(|row| row.verdict == Some(Side::Enough)) {
            let is_flawless = rows.iter().all(Row::is_flawless);
            paragraphs.push(irrelevance(&self.question.parameter, is_flawless));
        }
        if let Some(row) = cheapest(&rows) {
            paragraphs.extend(self.compare_with_flooding(row));
        }
        paragraphs
    }

    /// Returns the paragraphs that describe the settings beyond the answer, for the HTML report.
    pub(crate) fn details(&self) -> Vec<String> {
        if !self.is_finished {
            return Vec::new();
        }

        let rows = self.rows();
        let mut paragraphs = Vec::new();

        for stretch in rows.chunk_by(|left, right| left.verdict == right.verdict) {
            if let [first, .., last] = stretch
                && first.verdict == Some(Side::Enough)
            {
                paragraphs.push(format!(
                    "Every tested setting from {} to {} met the target.",
                    self.label(first),
                    self.label(last)
                ));
            }
        }
        for row in borders(&rows, Side::Short) {
            paragraphs.push(format!(
                "{} is not enough: {} of the values reached all nodes.",
                self.label(row),
                format_share(row.share())
            ));
        }
        if let Some(row) = cheapest(&rows).or(best(&rows))
            && row.is_flawless()
        {
            paragraphs.push(format!(
                "At {}, no value was lost in {}. More runs may still reveal a rare failure.",
                self.label(row),
                counted(row.figures.runs, "run", "runs")
            ));
        }
        paragraphs
    }

    /// Names the undecided settings, if there are any, and says how to decide more of them.
    fn describe_undecided(&self, rows: &[Row]) -> Option<String> {
        let undecided = self.undecided();
        let subject = match undecided.as_slice() {
            [] => return None,
            [only] if only.start() == only.end() => format!("{} is", self.format_range(only)),
            ranges => {
                let texts: Vec<String> = ranges
                    .iter()
                    .map(|range| self.format_range(range))
                    .collect();
                format!("The settings {} are", list(&texts, texts.len()))
            }
        };

        let mut text = format!("{subject} undecided.");
        if self.is_finished {
            let runs = self.suggested_runs(rows);
            text += &format!(
                " To narrow this down, pass --trials {}, which allows {} runs per setting.",
                runs * VALUES_PER_RUN,
                grouped(runs)
            );
        }
        Some(text)
    }

    /// Returns the program's best setting and a strategy to compare it with. Returns `None` if there
    /// are no runs.
    #[must_use]
    pub fn rematch(&self) -> Option<Rematch> {
        let rows = self.rows();
        let row = cheapest(&rows).or(best(&rows))?;
        let (strategy, _) = self.reference_rows().into_iter().next()?;
        Some(Rematch {
            setting: self.question.candidates.format(row.candidate),
            strategy,
        })
    }

    /// Returns the limit on runs to suggest to the user. It is well above the runs that the
    /// undecided rows have had, and suffices to confirm a flawless setting even if each run counts
    /// as one trial.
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

    /// Says which settings are enough and which are undecided, or that the search did not finish.
    #[must_use]
    pub fn answer(&self) -> String {
        if !self.is_finished {
            return format!(
                "The search did not finish. It has no answer for {}.",
                self.heading()
            );
        }

        let rows = self.rows();
        let parameter = &self.question.parameter;

        // Usually one setting marks where the results change, and the sentence names only that one.
        // If there are several, name every sufficient setting, so that none seems to fall short.
        let mut named = borders(&rows, Side::Enough);
        if named.len() > 1 {
            named = rows
                .iter()
                .filter(|row| row.verdict == Some(Side::Enough))
                .collect();
        }

        let enough: Vec<String> = named.iter().map(|row| self.label(row)).collect();
        let subject = if let [only] = enough.as_slice() {
            format!("{only} is")
        } else if !enough.is_empty() {
            format!("{} are", list(&enough, enough.len()))
        } else if let Some(first) = rows.first().filter(|row| row.verdict == Some(Side::Enough)) {
            // No sufficient row is next to one that is not, so all rows are sufficient.
            format!("even the smallest setting, {}, is", self.label(first))
        } else if rows.iter().all(|row| row.verdict == Some(Side::Short)) {
            format!("no tested setting of {parameter} is")
        } else {
            format!("the runs do not show which {parameter} is")
        };
        // If a run has waited longer than planned, its values may have missed the deadline and still
        // count. Values that never arrived have missed it in any case.
        let is_met = rows.iter().any(|row| row.verdict == Some(Side::Enough));
        let deadline = if is_met && self.is_overdue() {
            String::new()
        } else {
            format!(
                " within {} s of the last broadcast",
                self.wait().as_secs_f64()
            )
        };
        let target = exact_fraction(self.target());
        let goal = format!("enough for {target} of the values to reach all nodes{deadline}");

        let setting = self.setting();
        let mut sentences = vec![match self.threshold_range(&named) {
            Some((end, range)) => format!(
                "{setting}, the {end} {parameter} that is {goal} is {range}. {subject} known to be \
                 enough."
            ),
            None => format!("{setting}, {subject} {goal}."),
        }];
        // The verdict of a row may only be implied by a neighbor, and rest on as few as two runs.
        for row in borders(&rows, Side::Enough) {
            if !row.is_confirmed {
                sentences.push(format!("{} had too few runs to be sure.", self.label(row)));
            }
        }
        sentences.extend(self.describe_undecided(&rows));
        sentences.join(" ")
    }

    /// Returns `smallest` or `largest`, and the range in which that sufficient setting lies, such as
    /// `9–13`. Returns `None` unless all undecided settings are next to the only one of `borders`.
    fn threshold_range(&self, borders: &[&Row]) -> Option<(&'static str, String)> {
        let ([border], [open]) = (borders, &self.undecided()[..]) else {
            return None;
        };
        let (end, bounds) = if open.end() + 1 == border.candidate {
            ("smallest", [*open.start(), border.candidate])
        } else if *open.start() == border.candidate + 1 {
            ("largest", [border.candidate, *open.end()])
        } else {
            return None;
        };
        let bounds = bounds.map(|index| self.question.candidates.format(index));
        Some((end, bounds.join("–")))
    }

    /// Returns the heading that distinguishes this search from other searches.
    #[must_use]
    pub fn heading(&self) -> String {
        let nodes = counted(self.question.sampling.cell.nodes.into(), "node", "nodes");
        let target = exact_fraction(self.target());
        match self.cell().loss {
            0.0 => format!("{nodes}, target {target}"),
            loss => format!("{nodes}, {} loss, target {target}", exact_fraction(loss)),
        }
    }

    /// Describes the conditions, as in `On a grid of 25 nodes`.
    pub(crate) fn setting(&self) -> String {
        describe_conditions(self.cell(), &[])
    }

    fn all_runs(&self) -> impl Iterator<Item = &ProgramRun> {
        self.runs.values().flatten()
    }

    /// Returns `true` if some values may have arrived after the [planned wait](Curve::wait).
    fn is_overdue(&self) -> bool {
        self.all_runs().any(|run| run.is_overdue)
    }

    /// Returns the longest planned wait of any run.
    fn wait(&self) -> Duration {
        let waits = self.all_runs().map(|run| run.wait);
        waits.max().unwrap_or_default()
    }

    /// Returns the indices of the undecided candidates. Those are the ones between two different
    /// verdicts, and each stretch of undecided rows with the untested settings on both sides.
    pub(crate) fn undecided(&self) -> Vec<RangeInclusive<usize>> {
        let rows = self.rows();
        let decided = rows.iter().filter(|row| row.verdict.is_some());
        let ends = decided
            .map(|row| (row.candidate, row.verdict))
            .chain([(self.question.candidates.len(), None)]);

        let mut ranges = Vec::new();
        let mut start = 0;
        let mut previous = None;
        for (end, verdict) in ends {
            let is_crossing = previous.is_some() && verdict.is_some() && previous != verdict;
            let has_open_row = rows.iter().any(|row| (start..end).contains(&row.candidate));
            if start < end && (is_crossing || has_open_row) {
                ranges.push(start..=end - 1);
            }
            start = end + 1;
            previous = verdict;
        }
        ranges
    }

    /// Formats the candidates with these `indices`, as in `p=0.37 to 0.53` or `p=0.37`.
    pub(crate) fn format_range(&self, indices: &RangeInclusive<usize>) -> String {
        let ends = [*indices.start(), *indices.end()].into_iter().dedup();
        let values = ends
            .map(|end| self.question.candidates.format(end))
            .join(" to ");
        format!("{}={values}", self.question.parameter)
    }

    pub(super) fn label(&self, row: &Row) -> String {
        self.format_range(&(row.candidate..=row.candidate))
    }

    /// Returns a remark if the `recommended` row costs about as much as flooding, or more.
    fn compare_with_flooding(&self, recommended: &Row) -> Option<String> {
        let flooding = self.references.as_ref()?.flooding.cost?;
        let saving = poor_saving(recommended.figures.cost?, flooding)?;
        Some(format!(
            "Flooding costs {} messages per value, so {} {saving}.",
            three_digits(flooding),
            self.label(recommended)
        ))
    }

    /// Describes the runs that come next, as in `k=7, runs 9 to 16`.
    #[must_use]
    pub fn next_runs(&self) -> Option<String> {
        let Step { candidate, runs } = steps::next(self)?;
        let so_far = self.runs.get(&candidate).map_or(0, Vec::len) as u64;
        let setting = self.format_range(&(candidate..=candidate));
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
            line += &format!(", {} each", quantity(cost, "message", "messages"));
        }
        line
    }

    /// Returns the name, the figures and the verdict of each setting, followed by the references,
    /// which have no verdict.
    fn named_rows(&self) -> Vec<(String, Figures, Option<Side>)> {
        let mut rows = Vec::new();
        for row in self.rows() {
            rows.push((self.label(&row), row.figures, row.verdict));
        }
        for (name, figures) in self.reference_rows() {
            rows.push((name, figures, None));
        }
        rows
    }

    fn reference_rows(&self) -> Vec<(String, Figures)> {
        let mut rows = Vec::new();
        if let Some(references) = &self.references {
            rows.extend(references.sampling.clone());
            rows.push((FLOODING.to_owned(), references.flooding));
        }
        rows
    }

    /// Returns a table of all settings that were tried, followed by the references.
    #[must_use]
    pub fn table(&self) -> Table {
        let mut rows = Vec::new();
        for (name, figures, _) in self.named_rows() {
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
            "\nsetting",
            "reached\nall",
            "messages\nper value",
            "median\ntime",
            "\nvalues",
            "\nruns",
        ];
        Table {
            headers: headers.map(str::to_owned).to_vec(),
            rows,
            text_columns: 1,
        }
    }

    /// Returns the lines that belong below the [table](Curve::table).
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let mut notes: Vec<String> = self
            .unusual_figures()
            .into_iter()
            .map(str::to_owned)
            .collect();

        let origin = if self.wait() > self.question.recovery {
            "longer than --recovery, to let values cross this network"
        } else {
            "--recovery"
        };
        let at_least = if self.is_overdue() { "at least " } else { "" };
        notes.push(format!(
            "Each run broadcasts {VALUES_PER_RUN} values at {} per second (--rate), and then waits {at_least}{} s ({origin}).",
            self.question.rate,
            self.wait().as_secs_f64()
        ));
        if let Some(references) = &self.references {
            notes.push(match references.sampling {
                Some(_) => format!(
                    "The last two rows are built-in strategies. `{SAMPLING}` forwards a value to \
                     random neighbors. Its row has the smallest fanout that is known to be enough."
                ),
                None => format!(
                    "The last row is a built-in strategy. No fanout of `{SAMPLING}`, which forwards \
                     a value to random neighbors, was found to be enough."
                ),
            });
        }
        notes
    }

    /// Explains what is unusual about the figures in the table.
    fn unusual_figures(&self) -> Vec<&'static str> {
        let shown: Vec<Figures> = self.rows().iter().map(|row| row.figures).collect();
        let mut notes = Vec::new();
        if shown.iter().any(|row| row.is_spreading) {
            notes.push("* Values were still spreading shortly before the runs ended. With a longer --recovery, more of them may arrive.");
        } else if shown
            .iter()
            .any(|row| row.cost.is_none() && row.share() < 1.0)
        {
            notes.push("Some runs lost values, but their nodes were still gossiping. With a longer --recovery, more values may arrive.");
        }
        if shown.iter().any(|row| row.cost.is_none()) {
            notes.push(
                "A dash under \"messages per value\" means that your nodes were still gossiping shortly before a run ended, so there is no total.",
            );
        }
        if shown
            .iter()
            .any(|row| row.time.is_none() && row.share() > 0.0)
        {
            notes.push(
                "Some times are missing, because Swelkie could not find the values in your nodes' messages.",
            );
        }
        notes
    }
}

/// Formats a share as a percentage with enough decimals to distinguish the settings near a target.
fn format_share(share: f64) -> String {
    if (0.1..=0.9).contains(&share) {
        format!("{:.1}%", share * 100.0)
    } else {
        percent(share)
    }
}

/// Writes every setting and reference of `curves` as CSV. What is unknown is an empty field.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn write_csv(curves: &[Curve], out: impl Write) -> io::Result<()> {
    let mut csv = spreadsheet::writer(out);
    write_row(
        &mut csv,
        [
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
            "loss",
        ],
    )?;

    for curve in curves {
        for (name, figures, verdict) in curve.named_rows() {
            write_row(
                &mut csv,
                [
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
                    curve.cell().loss.to_string(),
                ],
            )?;
        }
    }
    csv.flush()
}
