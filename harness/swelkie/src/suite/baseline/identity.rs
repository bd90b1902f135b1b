//! Recognizes a test of a suite in the results of another command.

use serde::{Deserialize, Serialize};

/// The names of a test of a suite, from the most stable to the most specific.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TestId {
    /// The name of the test in its file.
    pub test: String,
    /// The name of that file without its directory and extension, or that of the built-in suite.
    pub file: String,
    /// The name of the test among several files. It depends on the paths on the command line.
    pub label: String,
}

impl TestId {
    /// Returns the index of this test among the `earlier` ones. `current` is the suite of this test.
    ///
    /// A more specific name is used only if two tests on one side share the more stable one.
    pub(super) fn find(&self, current: &[TestId], earlier: &[TestId]) -> Option<usize> {
        for depth in 1..=self.names().len() {
            let is_same = |other: &TestId| other.names()[..depth] == self.names()[..depth];
            let is_unique = |ids: &[TestId]| ids.iter().filter(|id| is_same(id)).count() <= 1;
            if is_unique(current) && is_unique(earlier) {
                return earlier.iter().position(is_same);
            }
        }
        None
    }

    fn names(&self) -> [&str; 3] {
        [&self.test, &self.file, &self.label]
    }
}
