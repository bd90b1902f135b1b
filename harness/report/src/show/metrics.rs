//! Lists the metrics of a run, optionally filtered by name.

use swelkie_checkers::Metrics;
use swelkie_checkers::catalog::describe;
use swelkie_protocol::text::table::GAP;
use wildmatch::WildMatchPattern;

use super::Terminal;
use crate::summary::{SummaryWriter, safe};

/// Returns the metrics whose names match `pattern`. A pattern with `*` is a glob that must match
/// the whole name. Any other pattern matches as a substring.
#[must_use]
pub fn filter(metrics: &Metrics, pattern: &str) -> Metrics {
    let mut matching = metrics.clone();
    if pattern.contains('*') {
        matching.0.retain(|name, _| glob_matches(pattern, name));
    } else {
        matching.0.retain(|name, _| name.contains(pattern));
    }
    matching
}

/// Returns `true` if `name` matches `pattern`, in which `*` matches any sequence of characters.
fn glob_matches(pattern: &str, name: &str) -> bool {
    // The wildcard for one character is NUL, which no argument contains, so that `?` is literal.
    WildMatchPattern::<'*', '\0'>::new(pattern).matches(name)
}

/// Renders one line per metric, with its name and value.
#[must_use]
pub fn render(metrics: &Metrics, terminal: &Terminal) -> String {
    let mut out = SummaryWriter::new(terminal.color);
    let longest_name = metrics.0.keys().map(|name| name.chars().count()).max();
    let width = longest_name.unwrap_or(0) + GAP;
    for (name, &metric) in &metrics.0 {
        out.line(&format!(
            "{:<width$}{}",
            safe(name),
            describe(name).format(metric)
        ));
    }
    terminal.finish(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_glob_or_substring() {
        for (pattern, name, expected) in [
            ("*", "ops.count", true),
            ("broadcast.*", "broadcast.propagation.hops.max", true),
            ("broadcast.*", "ops.broadcast.count", false),
            ("*.p99", "ops.latency.p99", true),
            ("ops.*.p99", "ops.latency.p99.x", false),
            ("ops.*a*.p99", "ops.latency.p99", true),
        ] {
            assert_eq!(glob_matches(pattern, name), expected, "{pattern} {name}");
        }
        let mut metrics = Metrics::default();
        metrics.count("ops.count", 1);
        metrics.count("net.all.msgs", 2);
        assert_eq!(filter(&metrics, "count").0.len(), 1);
        assert_eq!(filter(&metrics, "*").0.len(), 2);
    }
}
