//! Assembles the test cases of a JUnit file within a limit on its size.
//!
//! GitLab ignores a file of more than 30 MB altogether. Each case therefore starts out in a brief
//! form, and gets its details only while there is room. If even the brief forms do not fit, one
//! last case counts the rest. In both steps, failures come first.

use quick_junit::{TestCase, TestSuite};
use rustc_hash::FxHashMap;
use swelkie_protocol::text::{counted, grouped};

use super::junit::{Properties, attribute_text, brief_case, empty_suite, test_case, total_time};
use super::{Attachments, Case, CaseOutcome, Results, Status};

/// The maximum size of the suites and their cases. It leaves room for the root element, and for
/// the case that counts the rest.
const MAX_BYTES: usize = 29_000_000;

/// A test suite, which is written only if one of its cases is listed.
struct Suite {
    element: TestSuite,
    /// The properties that all of its runs share.
    shared: Properties,
    has_listed_case: bool,
}

/// A case that the file lists.
struct Listed {
    /// The index into [`Results::cases`].
    index: usize,
    element: TestCase,
    bytes: usize,
}

/// Renders `results` as JUnit XML. Calls `attachments` at most once for each case.
#[must_use]
pub fn junit(results: &Results, attachments: &dyn Fn(&Case) -> Attachments) -> String {
    let cases = &results.cases;
    let names = unique_names(cases);
    let (mut suites, suite_of) = group_into_suites(cases);
    let mut by_priority: Vec<usize> = (0..cases.len()).collect();
    by_priority.sort_by_key(|&index| !cases[index].status().is_failure());

    // The brief forms get only two thirds of the room, so that some failures always have details.
    let wrapper_bytes = size_of_suite(TestSuite::new(""));
    let size_of_case = |case: &TestCase| {
        let mut wrapper = TestSuite::new("");
        wrapper.add_test_case(case.clone());
        size_of_suite(wrapper) - wrapper_bytes
    };
    let mut listed = Vec::new();
    let mut used = 0;
    for &index in &by_priority {
        let element = brief_case(&cases[index], &names[index]);
        let bytes = size_of_case(&element);
        let suite = &mut suites[suite_of[index]];
        let mut needed = bytes;
        if !suite.has_listed_case {
            needed += size_of_suite(suite.element.clone());
        }
        if used + needed > MAX_BYTES / 3 * 2 {
            break;
        }
        used += needed;
        suite.has_listed_case = true;
        listed.push(Listed {
            index,
            element,
            bytes,
        });
    }

    for entry in &mut listed {
        let case = &cases[entry.index];
        let shared = &suites[suite_of[entry.index]].shared;
        let detailed = test_case(case, &names[entry.index], shared, &attachments(case));
        used = used - entry.bytes + size_of_case(&detailed);
        if used > MAX_BYTES {
            break;
        }
        entry.element = detailed;
    }

    let unlisted: Vec<&Case> = by_priority[listed.len()..]
        .iter()
        .map(|&index| &cases[index])
        .collect();
    listed.sort_by_key(|entry| entry.index);
    for entry in listed {
        let suite = &mut suites[suite_of[entry.index]];
        suite.element.add_test_case(entry.element);
    }

    let mut report = quick_junit::Report::new(attribute_text(&results.name));
    report.set_time(total_time(cases));
    suites.retain(|suite| suite.has_listed_case);
    report.add_test_suites(suites.into_iter().map(|suite| suite.element));
    report.add_test_suites(suite_for_unlisted(&unlisted));

    let xml = report.to_string().expect("writing to a string cannot fail");
    // quick-junit always writes `skipped` on the root element, where Jenkins' schema forbids it.
    xml.replacen(&format!(" skipped=\"{}\"", report.skipped), "", 1)
}

/// Returns the escaped name of each case, with a numeric suffix if an earlier one has the same class
/// and name.
fn unique_names(cases: &[Case]) -> Vec<String> {
    let mut occurrences: FxHashMap<(&str, &str), u32> = FxHashMap::default();
    let mut names = Vec::new();
    for case in cases {
        let occurrence = occurrences.entry((&case.class, &case.name)).or_default();
        *occurrence += 1;
        names.push(match *occurrence {
            1 => attribute_text(&case.name),
            _ => attribute_text(&format!("{} ({occurrence})", case.name)),
        });
    }
    names
}

/// Returns the suites in order of first appearance, and the index of the suite of each case.
fn group_into_suites(cases: &[Case]) -> (Vec<Suite>, Vec<usize>) {
    let mut indices: FxHashMap<&str, usize> = FxHashMap::default();
    let mut groups: Vec<Vec<&Case>> = Vec::new();
    let mut suite_of = Vec::new();
    for case in cases {
        let index = *indices.entry(&case.suite).or_insert(groups.len());
        if index == groups.len() {
            groups.push(Vec::new());
        }
        groups[index].push(case);
        suite_of.push(index);
    }

    let suites = groups.iter().map(|cases| {
        let (element, shared) = empty_suite(&cases[0].suite, cases);
        Suite {
            element,
            shared,
            has_listed_case: false,
        }
    });
    (suites.collect(), suite_of)
}

/// Returns the size of a document that holds only `suite`.
fn size_of_suite(suite: TestSuite) -> usize {
    let mut report = quick_junit::Report::new("");
    report.add_test_suite(suite);
    let xml = report.to_string().expect("writing to a string cannot fail");
    xml.len()
}

/// Returns a suite with one case that counts the `unlisted` cases, and has the worst status among
/// them. Returns `None` if there are no such cases.
fn suite_for_unlisted(unlisted: &[&Case]) -> Option<TestSuite> {
    let status = [
        Status::Failed,
        Status::Error,
        Status::Skipped,
        Status::Passed,
    ]
    .into_iter()
    .find(|&status| unlisted.iter().any(|case| case.status() == status))?;
    let failures = unlisted.iter().filter(|case| case.status().is_failure());
    let headline = format!(
        "{} left out to keep this file below 30 MB; {} of them failed",
        counted(unlisted.len() as u64, "more case is", "more cases are"),
        grouped(failures.count() as u64)
    );

    let case = Case {
        outcome: CaseOutcome::Aggregate {
            status,
            headline,
            warnings: Vec::new(),
        },
        ..Case::unfinished()
    };
    let (mut suite, shared) = empty_suite(&case.suite, &[&case]);
    let attachments = Attachments::default();
    suite.add_test_case(test_case(&case, "unlisted cases", &shared, &attachments));
    Some(suite)
}
