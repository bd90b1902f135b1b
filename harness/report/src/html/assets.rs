//! Bundles the script and style sheet of the HTML report.
//!
//! The sources are ES modules, so Node.js can import and test them individually. The report has a
//! single inline script, which is made by concatenating the modules, dropping `import` lines and
//! stripping `export`. Every module must therefore follow these rules:
//!
//! - Each import is on one line and does not rename anything.
//! - Exports are named, and `export` is at the start of a line.
//! - Top-level names are unique across all modules.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine as _};

macro_rules! assets {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("assets/", $name)))),*]
    };
}

/// The modules in bundle order. `events.js` is first, because constants of other modules refer to
/// it. `main.js` starts the report and must be last.
const SCRIPTS: &[(&str, &str)] = assets![
    "events.js",
    "address.js",
    "anomalies.js",
    "arrows.js",
    "assertions.js",
    "axis.js",
    "bins.js",
    "canvas.js",
    "causes.js",
    "chart.js",
    "columns.js",
    "details.js",
    "diagram.js",
    "dom.js",
    "event-list.js",
    "event-text.js",
    "evidence.js",
    "faults.js",
    "filter.js",
    "findings.js",
    "grid.js",
    "labels.js",
    "latency.js",
    "links.js",
    "logs.js",
    "matrix.js",
    "messages.js",
    "model.js",
    "navigation.js",
    "network.js",
    "operations.js",
    "overview.js",
    "path-panel.js",
    "path.js",
    "propagation.js",
    "search.js",
    "tabs.js",
    "text.js",
    "timeline.js",
    "topology.js",
    "tracks.js",
    "view.js",
    "main.js",
];

const STYLE: &str = include_str!("assets/style.css");

/// The static assets that every HTML report embeds.
pub(crate) struct Assets {
    /// The bundled script.
    pub script: String,
    /// The rules that the report adds to the style sheet of all pages.
    pub style: &'static str,
    /// The Content-Security-Policy. It allows only this script, inline styles and generated images.
    pub policy: String,
}

/// The assets, bundled on first use.
pub(crate) static ASSETS: LazyLock<Assets> = LazyLock::new(|| {
    let script = bundle(SCRIPTS);
    let hash = BASE64_STANDARD.encode(hmac_sha256::Hash::hash(script.as_bytes()));
    Assets {
        policy: format!(
            "default-src 'none'; script-src 'sha256-{hash}'; style-src 'unsafe-inline'; \
             img-src data: blob:; base-uri 'none'; form-action 'none'"
        ),
        style: STYLE,
        script,
    }
});

fn bundle(modules: &[(&str, &str)]) -> String {
    let mut out = String::new();
    for (name, text) in modules {
        out.push_str("\n// ");
        out.push_str(name);
        out.push('\n');
        for line in text.lines().filter(|line| !line.starts_with("import ")) {
            out.push_str(line.strip_prefix("export ").unwrap_or(line));
            out.push('\n');
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn assets_are_safe_to_inline() {
        for (name, text) in SCRIPTS.iter().chain(&[("style.css", STYLE)]) {
            let lower = text.to_lowercase();
            for forbidden in [
                "<script",
                "</script",
                "<!--",
                "</style",
                "innerhtml",
                "@import",
                "eval(",
            ] {
                assert!(!lower.contains(forbidden), "{name} contains {forbidden}");
            }
        }
    }

    #[test]
    fn every_script_is_in_the_bundle() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/src/html/assets");
        for entry in std::fs::read_dir(directory).expect("listed") {
            let name = entry.expect("listed").file_name();
            let is_script = name.to_string_lossy().ends_with(".js");
            let is_bundled = SCRIPTS.iter().any(|&(asset, _)| name == asset);
            assert!(!is_script || is_bundled, "{name:?} is missing from SCRIPTS");
        }
    }

    #[test]
    fn modules_follow_the_bundling_rules() {
        let mut names: BTreeMap<String, &str> = BTreeMap::new();
        for (module, text) in SCRIPTS {
            for line in text.lines() {
                assert!(!line.starts_with("export default"), "{module}: {line}");
                assert!(
                    !line.starts_with("import ") || line.ends_with("\";"),
                    "{module}: multi-line import: {line}"
                );
                let line = line.strip_prefix("export ").unwrap_or(line);
                let line = line.strip_prefix("async ").unwrap_or(line);
                let name = ["function ", "function* ", "const ", "let ", "class "]
                    .iter()
                    .find_map(|keyword| line.strip_prefix(keyword));
                let Some(name) = name else { continue };
                let name: String = name
                    .chars()
                    .take_while(|&c| c.is_alphanumeric() || c == '_' || c == '$')
                    .collect();
                if !name.is_empty()
                    && let Some(other) = names.insert(name.clone(), module)
                {
                    panic!("top-level name {name} is declared in both {module} and {other}");
                }
            }
        }
    }
}
