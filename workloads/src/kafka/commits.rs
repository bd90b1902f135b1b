//! Finds the commits that a log has acknowledged, but does not report.
//!
//! A node may keep either the highest commit of a key or the last. Offset 0 counts as no commit,
//! because many programs report it for a key that has none.

use std::collections::BTreeMap;

use swelkie_checkers::History;

use super::{ASSIGN, Offsets, POLL, parse, polled_offsets};

/// The number of replies without a commit that cause a warning. A single one may just be stale.
const MIN_FORGOTTEN: usize = 2;

/// The extent of an operation, as the numbers of completions before its invocation and its completion.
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
    offset: i64,
    span: Span,
    is_acknowledged: bool,
}

/// Returns one forgotten key for each reply to `list_committed_offsets` that lacks an acknowledged
/// commit. Returns none if stale replies can explain the history.
pub(super) fn forgotten(history: &History) -> Vec<String> {
    let mut commits: BTreeMap<String, Vec<Commit>> = BTreeMap::new();
    let mut replies = Vec::new();
    for (end, (_, operation)) in history.completed().enumerate() {
        let span = Span {
            start: operation.prior_completions,
            end,
        };
        if operation.f == POLL {
            for log in polled_offsets(&operation.output) {
                commits.entry(log.key).or_default().push(Commit {
                    offset: log.highest,
                    span,
                    is_acknowledged: operation.cause.is_none(),
                });
            }
        }

        // Only an `assign` of a list of keys asks the node. It resumes after the reported offset.
        if operation.f == ASSIGN
            && parse::<Vec<String>>(&operation.input).is_some()
            && let Some(resumed) = parse::<Offsets>(&operation.output)
        {
            // One of several nodes may be stale, or know only the commits of its own clients.
            if history.nodes.len() > 1 && resumed.values().any(|&next| next > 1) {
                return Vec::new();
            }
            replies.push((span, resumed));
        }
    }

    let mut keys = Vec::new();
    for (request, resumed) in replies {
        let outdated = resumed.into_iter().find(|(key, next)| {
            let reported = next.saturating_sub(1).max(0);
            commits
                .get(key)
                .is_some_and(|commits| is_outdated(reported, request, commits))
        });
        keys.extend(outdated.map(|(key, _)| key));
    }
    if keys.len() < MIN_FORGOTTEN {
        keys.clear();
    }
    keys
}

/// Returns `true` if `reported` is below every commit that may have been the last one during
/// `request`. The `commits` must be in completion order.
fn is_outdated(reported: i64, request: Span, commits: &[Commit]) -> bool {
    let earlier = &commits[..commits.partition_point(|commit| commit.span.precedes(request))];
    let Some(last) = earlier.iter().rfind(|commit| commit.is_acknowledged) else {
        return false;
    };

    // A commit without an acknowledgment can take effect at any later time.
    let mut rivals = commits.iter().filter(|commit| {
        let is_replaced = commit.is_acknowledged && commit.span.precedes(last.span);
        !is_replaced && !request.precedes(commit.span)
    });
    reported < last.offset && rivals.all(|commit| reported < commit.offset)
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
                    offset: 9,
                    span: Span { start: 4, end: 6 },
                    is_acknowledged: true,
                },
                Commit {
                    offset: 3,
                    span: Span { start, end },
                    is_acknowledged,
                },
            ];
            commits.sort_by_key(|commit| commit.span.end);
            assert_eq!(
                is_outdated(3, request, &commits),
                expected,
                "{start}..{end}"
            );
            assert!(!is_outdated(9, request, &commits));
            assert!(is_outdated(0, request, &commits));
        }
    }
}
