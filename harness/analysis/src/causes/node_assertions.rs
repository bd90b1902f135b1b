//! Makes each failed node assertion a cause of its own.

use std::collections::BTreeMap;

use swelkie_checkers::Anomaly;
use swelkie_checkers::node_assertions::FAILED;
use swelkie_protocol::Seed;

use super::Cause;

/// Returns one cause for each name of a failed assertion.
pub(super) fn find(anomalies: &[Anomaly]) -> impl Iterator<Item = Cause> {
    let mut by_name: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if let Some(name) = &anomaly.assertion {
            by_name.entry(name).or_default().push(index);
        }
    }
    by_name.into_iter().map(|(name, anomalies)| Cause {
        key: format!("{FAILED}/{}", slug(name)),
        cases: [(FAILED.to_owned(), anomalies.len() as u64)].into(),
        text: String::new(),
        faults: Vec::new(),
        anomalies,
    })
}

/// Converts a name to text that is safe in file names. A hash keeps different names apart if the
/// conversion loses information.
fn slug(name: &str) -> String {
    const MAX_CHARS: usize = 60;
    let is_kept = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let words = name.split(|c| !is_kept(c)).filter(|word| !word.is_empty());
    let mut slug = words.collect::<Vec<_>>().join("-");
    slug.truncate(MAX_CHARS);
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
