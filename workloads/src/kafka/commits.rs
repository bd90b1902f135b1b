//! Compares the replies to `list_committed_offsets` with the commits of the clients.
//!
//! A node may keep either the highest or the latest commit of a key. Offset 0 counts as no commit,
//! because many programs report it for a key that has none.

use std::collections::BTreeMap;

use swelkie_checkers::{CaveatKind, History, MetricExample, Outcome, Verdict, ViolationKind};
use swelkie_protocol::text::short;

use super::{ASSIGN, FORGOTTEN_COMMITS, INVENTED_COMMITS, Offsets, POLL, parse, polled_offsets};
use crate::workload::Inconsistency;

/// The number of replies that must lack an acknowledged commit to cause a warning. A single such
/// reply may just be stale.
const MIN_FORGOTTEN: usize = 2;

/// The extent of an operation in real time. `start` and `end` are the numbers of operations that
/// had completed before it was invoked and before it completed.
#[derive(Clone, Copy)]
struct Span {
    start: usize,
    end: usize,
}

impl Span {
    fn precedes(self, other: Span) -> bool {
        self.end < other.start
    }
}

/// The commit of one key that followed a poll.
struct Commit {
    /// The index of the poll.
    operation: usize,
    offset: i64,
    span: Span,
    is_acknowledged: bool,
}

/// A reply to `list_committed_offsets`.
struct Listing {
    /// The index of the `assign`.
    operation: usize,
    span: Span,
    /// The keys that the client asked for.
    keys: Vec<String>,
    offsets: Offsets,
}

/// The commits of each key, in completion order.
type Commits = BTreeMap<String, Vec<Commit>>;

/// Counts the replies that list too low an offset, and those that list too high a one.
pub(super) fn check(history: &History, verdict: &mut Verdict) {
    let (commits, listings) = collect(history);

    let mut forgotten: Vec<Forgotten> = listings
        .iter()
        .filter_map(|listing| Forgotten::find(listing, &commits))
        .collect();
    // In a cluster of several nodes, report forgotten commits only if no reply ever listed a
    // commit. If some reply did, a node that lacks a commit may just be stale, or know only the
    // commits of its own clients.
    let mut listed = listings.iter().flat_map(|listing| listing.offsets.values());
    let may_be_stale = history.nodes.len() > 1 && listed.any(|&offset| offset > 0);
    if may_be_stale || forgotten.len() < MIN_FORGOTTEN {
        forgotten.clear();
    }
    verdict.metrics.count(FORGOTTEN_COMMITS, forgotten.len());
    // Prefer an example in which a client's own commit is missing. The text for another client's
    // commit adds that all clients share their commits, which would point to the wrong cause if the
    // node also forgets a client's own.
    if let Some(example) = forgotten
        .iter()
        .min_by_key(|each| each.is_of_other_client(history))
    {
        let text = example.describe(history);
        verdict.warn(CaveatKind::ForgottenCommits, &text);
        verdict.examples.push(MetricExample {
            metric: FORGOTTEN_COMMITS,
            text,
            warning: Some(CaveatKind::ForgottenCommits),
            violation: None,
        });
    }

    let invented = find_invented(history, &commits, &listings);
    verdict.metrics.count(INVENTED_COMMITS, invented.len());
    if let Some(first) = invented.first() {
        let origin = history.describe_origin(first.operation);
        verdict.examples.push(MetricExample {
            metric: INVENTED_COMMITS,
            text: format!("{origin} {}", first.claim),
            warning: None,
            violation: Some(ViolationKind::InconsistentReply),
        });
    }
}

fn collect(history: &History) -> (Commits, Vec<Listing>) {
    let mut commits = Commits::new();
    let mut listings = Vec::new();
    for (end, (index, operation)) in history.completed().enumerate() {
        let span = Span {
            start: operation.prior_completions,
            end,
        };
        if operation.f == POLL {
            for log in polled_offsets(&operation.output) {
                commits.entry(log.key).or_default().push(Commit {
                    operation: index,
                    offset: log.highest,
                    span,
                    is_acknowledged: operation.cause.is_none(),
                });
            }
        }

        // Only an `assign` with a list of keys sends `list_committed_offsets`. One with explicit
        // offsets sends no request.
        if operation.f == ASSIGN
            && let Some(keys) = parse(&operation.input)
            && let Some(offsets) = parse(&operation.output)
        {
            listings.push(Listing {
                operation: index,
                span,
                keys,
                offsets,
            });
        }
    }
    (commits, listings)
}

/// An acknowledged commit that a later reply lacks.
struct Forgotten<'a> {
    key: &'a str,
    commit: &'a Commit,
    listing: &'a Listing,
}

impl<'a> Forgotten<'a> {
    fn find(listing: &'a Listing, commits: &'a Commits) -> Option<Forgotten<'a>> {
        listing.keys.iter().find_map(|key| {
            let reported = listing.offsets.get(key).map_or(0, |&offset| offset.max(0));
            let commit = missed_commit(reported, listing.span, commits.get(key)?)?;
            Some(Forgotten {
                key,
                commit,
                listing,
            })
        })
    }

    fn is_of_other_client(&self, history: &History) -> bool {
        let operations = &history.operations;
        operations[self.commit.operation].client != operations[self.listing.operation].client
    }

    fn describe(&self, history: &History) -> String {
        let mut text = format!(
            "{}, but a commit of offset {} had been acknowledged by {}",
            describe_reply(history, self.listing, self.key),
            self.commit.offset,
            history.describe_origin(self.commit.operation),
        );
        if self.is_of_other_client(history) {
            text.push_str("; all clients share their commits");
        }
        text
    }
}

/// Returns the replies that list an offset above every commit that their node could have received.
pub(super) fn invented(history: &History) -> Vec<Inconsistency> {
    let (commits, listings) = collect(history);
    find_invented(history, &commits, &listings)
}

fn find_invented(history: &History, commits: &Commits, listings: &[Listing]) -> Vec<Inconsistency> {
    // Ignore the replies that overlap or follow a poll that was still in flight when the run ended.
    // That poll may have committed any offset.
    let mut polls = history.operations.iter().filter(|each| each.f == POLL);
    let pending = polls.find(|poll| poll.outcome == Outcome::Pending);
    listings
        .iter()
        .filter(|listing| pending.is_none_or(|poll| listing.span.end < poll.prior_completions))
        .filter_map(|listing| {
            Some(Inconsistency {
                operation: listing.operation,
                claim: describe_invented(listing, commits)?,
            })
        })
        .collect()
}

/// Describes the first invented offset of `listing`, as a phrase that follows the node's name.
fn describe_invented(listing: &Listing, commits: &Commits) -> Option<String> {
    for (key, &reported) in &listing.offsets {
        let highest = commits
            .get(key)
            .into_iter()
            .flatten()
            .filter(|commit| !listing.span.precedes(commit.span))
            .map(|commit| commit.offset)
            .max();

        // Programs use 0 or -1 for a key without a commit.
        if reported <= 0 || Some(reported) <= highest {
            continue;
        }
        let expected = match highest {
            Some(highest) if highest == reported - 1 => format!(
                "the highest offset that a client had committed was {highest}; report the offset \
                 of `commit_offsets` as it is, not the next one to read"
            ),
            Some(highest) => {
                format!("the highest offset that a client had committed was {highest}")
            }
            None => "no client had committed that key; omit the key or report 0".to_owned(),
        };
        return Some(format!(
            "answered list_committed_offsets with offset {reported} for key {}, but {expected}",
            short(key)
        ));
    }
    None
}

fn describe_reply(history: &History, listing: &Listing, key: &str) -> String {
    let offset = match listing.offsets.get(key) {
        Some(offset) => format!("offset {offset}"),
        None => "no offset".to_owned(),
    };
    format!(
        "list_committed_offsets returned {offset} for key {} on {}",
        short(key),
        history.describe_origin(listing.operation)
    )
}

/// Returns the last commit that was acknowledged before `request`, if the `reported` offset shows
/// that the node has forgotten it. That is the case if the offset is below every commit that may
/// have been the latest one at some time during `request`.
fn missed_commit(reported: i64, request: Span, commits: &[Commit]) -> Option<&Commit> {
    let earlier = &commits[..commits.partition_point(|commit| commit.span.precedes(request))];
    let last = earlier.iter().rfind(|commit| commit.is_acknowledged)?;

    // A commit without an acknowledgment can take effect at any later time.
    let mut rivals = commits.iter().filter(|commit| {
        let is_replaced = commit.is_acknowledged && commit.span.precedes(last.span);
        !is_replaced && !request.precedes(commit.span)
    });
    let is_missed = reported < last.offset && rivals.all(|commit| reported < commit.offset);
    is_missed.then_some(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lower_offset_is_outdated_unless_its_commit_may_have_come_last() {
        let request = Span { start: 10, end: 12 };
        for (start, end, is_acknowledged, expected) in [
            // Before the commit of 9, with and without an acknowledgment.
            (0, 1, true, true),
            (0, 1, false, false),
            // During it, after it, during the request, and after the request.
            (0, 4, true, false),
            (7, 8, true, false),
            (12, 13, true, false),
            (13, 14, true, true),
        ] {
            let mut commits = [
                Commit {
                    operation: 0,
                    offset: 9,
                    span: Span { start: 4, end: 6 },
                    is_acknowledged: true,
                },
                Commit {
                    operation: 1,
                    offset: 3,
                    span: Span { start, end },
                    is_acknowledged,
                },
            ];
            commits.sort_by_key(|commit| commit.span.end);
            assert_eq!(
                missed_commit(3, request, &commits).is_some(),
                expected,
                "{start}..{end}"
            );
            assert!(missed_commit(9, request, &commits).is_none());
            assert!(missed_commit(0, request, &commits).is_some());
        }
    }
}
