//! Decides whether a run is valid, invalid or unknown, and which anomalies to report as reasons.
//!
//! The worst anomaly decides. An anomaly counts for less, or not at all, if it has an *excuse*: a
//! fact about the run that can explain it without a bug. A run that would otherwise be valid is
//! unknown if it has [`Gaps`], which means that it tested less than it should have. Leaving an
//! anomaly out of the report never changes the validity.

use swelkie_checkers::excuses::{Assessment, Effect};
use swelkie_checkers::{Anomaly, AnomalyKind, Class, Validity};

/// The ways in which a run has tested less than it should. Any of them makes it at best unknown.
#[derive(Default)]
pub(super) struct Gaps {
    /// The checks that had nothing to judge. They are reported only if nothing else went wrong,
    /// because another anomaly may be the reason.
    pub untested: Vec<Anomaly>,
    /// The required faults that never fired. They do not matter if the run has found a bug without
    /// them.
    pub unfired: Vec<Anomaly>,
}

/// The validity of a run, and its reasons.
pub(super) struct Ruling<'a> {
    pub validity: Validity,
    /// The anomalies to report. The first one represents the run, so it determines the validity.
    pub reasons: Vec<Assessment<'a>>,
    /// The gaps to report after the reasons.
    pub gaps: Vec<&'a Anomaly>,
    /// The excused anomalies that are listed separately, so that they do not distract from the
    /// reasons.
    pub excused: Vec<Assessment<'a>>,
}

impl<'a> Ruling<'a> {
    /// `was_unanswered` is `true` if no node replied to any request of the progress phase.
    pub(super) fn derive(
        assessments: &[Assessment<'a>],
        gaps: &'a Gaps,
        was_unanswered: bool,
    ) -> Ruling<'a> {
        let worst = assessments.iter().map(Assessment::validity).min();
        let worst = worst.unwrap_or(Validity::Valid);

        let gaps: Vec<&Anomaly> = match worst {
            Validity::Invalid => Vec::new(),
            Validity::Unknown => gaps.unfired.iter().collect(),
            Validity::Valid => gaps.untested.iter().chain(&gaps.unfired).collect(),
        };
        let validity = if gaps.is_empty() {
            worst
        } else {
            Validity::Unknown
        };

        let (mut reasons, excused): (Vec<Assessment>, Vec<Assessment>) =
            assessments.iter().partition(|each| match each.effect() {
                None => true,
                Some(Effect::Doubt) => validity != Validity::Invalid,
                Some(Effect::Expected | Effect::Premature) => false,
            });
        // List possible bugs first, before the anomalies that only say why a check could not
        // decide.
        reasons.sort_by_key(|each| each.anomaly.inconclusive);

        // Remove redundant stalls. If the whole cluster makes no progress, a stall of the majority
        // adds nothing. If no node replied at all, `no-progress` adds nothing to `unresponsive`.
        let has_violation = |kind| {
            let mut all = assessments.iter();
            all.any(|each| each.anomaly.kind == kind && each.validity() == Validity::Invalid)
        };
        let repeats_stall = has_violation(AnomalyKind::NoProgress);
        let repeats_silence = was_unanswered && has_violation(AnomalyKind::Unresponsive);
        reasons.retain(|each| match (each.anomaly.class, &each.anomaly.kind) {
            (Class::Stall, AnomalyKind::NoProgress) => !repeats_silence,
            (Class::Stall, _) => !repeats_stall,
            _ => true,
        });

        // The progress phase has waited for longer than the workload did. If it has found a stall,
        // remove the doubts about whether a node was silent for long enough.
        let mut kinds = reasons.iter().map(|each| &each.anomaly.kind);
        if kinds.any(|kind| *kind == AnomalyKind::NoProgress) {
            reasons.retain(|each| {
                each.anomaly.kind != AnomalyKind::Unresponsive || !each.anomaly.inconclusive
            });
        }

        // If a node has `stopped-answering`, which names the request that it ignores, remove the
        // vaguer anomalies about that node's silence.
        let stuck = assessments.iter().find(|each| {
            each.anomaly.kind == AnomalyKind::StoppedAnswering
                && each.validity() == Validity::Invalid
        });
        if let Some(stuck) = stuck {
            reasons.retain(|each| {
                each.anomaly.class != Class::Silence
                    || each.anomaly.node != stuck.anomaly.node
                    || each.anomaly.kind == AnomalyKind::StoppedAnswering
            });
        }

        // Do not complain of too few operations in a run that has found a bug.
        if validity == Validity::Invalid {
            reasons.retain(|each| {
                each.anomaly.kind != AnomalyKind::NoOperations || !each.anomaly.inconclusive
            });
        }

        Ruling {
            validity,
            reasons,
            gaps,
            excused,
        }
    }
}

#[cfg(test)]
mod tests {
    use swelkie_checkers::excuses::{self, Circumstance, CircumstanceKind, Scope, WHOLE_RUN};

    use super::*;

    /// Returns the validity and the reported kinds of a run with the given anomalies and gaps.
    fn rule(names: &[&str]) -> (Validity, String) {
        let mut anomalies = Vec::new();
        let mut gaps = Gaps::default();
        for &name in names {
            let mut anomaly = Anomaly::new(name, "");
            anomaly.scope = Scope::of_node(0, WHOLE_RUN);
            anomaly.inconclusive = matches!(name, "undecided" | "no-operations");
            match name {
                "untested" => gaps.untested.push(anomaly),
                "unfired" => gaps.unfired.push(anomaly),
                "expected" => anomalies.push(anomaly.with_class(Class::Exit)),
                "doubted" => anomalies.push(anomaly.with_class(Class::Stall)),
                _ => anomalies.push(anomaly),
            }
        }
        let circumstances = [CircumstanceKind::Supervised, CircumstanceKind::Throttled]
            .map(|kind| Circumstance::new(kind, WHOLE_RUN, "").with_node(0));

        let ruling = Ruling::derive(&excuses::apply(&anomalies, &circumstances), &gaps, false);
        let reasons = ruling.reasons.iter().map(|each| each.anomaly);
        let kinds: Vec<&str> = reasons
            .chain(ruling.gaps)
            .map(|anomaly| anomaly.kind.as_str())
            .collect();
        (ruling.validity, kinds.join(" "))
    }

    #[test]
    fn violation_comes_first_and_is_not_diluted() {
        let all = [
            "undecided",
            "doubted",
            "expected",
            "bug",
            "no-operations",
            "untested",
            "unfired",
        ];
        assert_eq!(rule(&all), (Validity::Invalid, "bug undecided".to_owned()));
    }

    #[test]
    fn possible_bug_represents_an_unknown_run() {
        assert_eq!(
            rule(&["undecided", "doubted", "untested", "unfired"]),
            (Validity::Unknown, "doubted undecided unfired".to_owned())
        );
    }

    #[test]
    fn expected_exit_does_not_hide_that_nothing_was_tested() {
        assert_eq!(rule(&["expected"]), (Validity::Valid, String::new()));
        assert_eq!(
            rule(&["expected", "untested"]),
            (Validity::Unknown, "untested".to_owned())
        );
    }
}
