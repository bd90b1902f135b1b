//! Makes each node assertion that failed a cause of its own. Failures with the same name share a
//! cause.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, AnomalyKind};
use swelkie_protocol::Seed;
use swelkie_store::report::{Cause, Reason};

/// The maximum length of the part of a key that is taken from the name of an assertion.
const MAX_SLUG_CHARS: usize = 60;

/// Returns one cause for each name of a failed assertion.
pub(super) fn find(anomalies: &[Anomaly]) -> impl Iterator<Item = Cause> {
    let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if let Some(name) = &anomaly.assertion {
            by_name.entry(name).or_default().push(index);
        }
    }

    by_name.into_iter().map(|(name, indices)| {
        let kind = AnomalyKind::NodeAssertion;
        Cause {
            key: format!("{kind}/{}", slug(name)),
            reason: Some(Reason::NodeAssertion),
            ..Cause::unexplained(kind, indices.len() as u64, indices)
        }
    })
}

/// Converts a name to text that is safe in file names. A hash keeps different names apart if the
/// conversion loses information.
fn slug(name: &str) -> String {
    let words: Vec<&str> = name
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
        .collect();
    let mut slug = words.join("-");
    slug.truncate(MAX_SLUG_CHARS);

    if slug.replace('-', " ") == name {
        return slug;
    }
    format!("{slug}.{:08x}", Seed(0).child(name).0 as u32)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn slugs_are_distinct_file_names() {
        assert_eq!(slug("one leader per term"), "one-leader-per-term");
        let long = ["x".repeat(100), "x".repeat(101)];
        let names = [
            "a b", "a-b", "a < b", "a > b", "../a/b", "é", "è", &long[0], &long[1],
        ];
        let slugs = BTreeSet::from(names.map(slug));
        assert_eq!(slugs.len(), names.len());
        assert!(
            slugs
                .iter()
                .all(|slug| slug.len() < 70 && !slug.contains('/'))
        );
    }
}
