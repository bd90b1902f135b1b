//! What often lies behind a cause, and what usually mends it: the guide's table.

use super::Cause;

const GUIDE: &str = include_str!("../../../guide/evidence.md");

impl Cause {
    /// What often lies behind a cause like this, as the guide has it.
    #[must_use]
    pub fn often(&self) -> Option<&'static str> {
        let reason = self.key.rsplit('/').next()?;
        let mut rows = GUIDE.lines().filter_map(|line| {
            let mut cells = line.strip_prefix("| `")?.split(" | ");
            let name = cells.next()?.strip_suffix('`')?;
            Some((name, cells.last()?.strip_suffix(" |")?))
        });
        rows.find(|(name, _)| *name == reason)
            .map(|(_, advice)| advice)
    }
}
