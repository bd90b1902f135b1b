//! The page's script and style, bundled from plain modules.
//!
//! Assets are ES modules, so that node imports and tests them one by one. The page has
//! one inline script of all of them: imports are dropped, `export` is taken off, and the
//! modules stand one after the other, the one that starts the page last. Hence their rules: every
//! import on a line of its own, exports named and at the beginning of a line, no name at the
//! top level of two modules.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine as _};

macro_rules! assets {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("assets/", $name)))),*]
    };
}

/// In the order of the bundle.
const SCRIPTS: &[(&str, &str)] = assets![
    "arrows.js",
    "bins.js",
    "canvas.js",
    "causes.js",
    "chart.js",
    "columns.js",
    "details.js",
    "diagram.js",
    "elements.js",
    "faults.js",
    "filter.js",
    "focus.js",
    "grid.js",
    "latency.js",
    "links.js",
    "matrix.js",
    "messages.js",
    "model.js",
    "network.js",
    "operations.js",
    "overview.js",
    "path-panel.js",
    "path.js",
    "propagation.js",
    "reach.js",
    "text.js",
    "timeline.js",
    "topology.js",
    "tracks.js",
    "view.js",
    "words.js",
    "main.js",
];

const STYLE: &str = include_str!("assets/style.css");

/// What every page has.
pub struct Assets {
    /// The script.
    pub script: String,
    /// The style sheet.
    pub style: &'static str,
    /// The Content-Security-Policy: this script, styles, pictures made here, nothing else.
    pub policy: String,
}

/// Bundled once.
pub static ASSETS: LazyLock<Assets> = LazyLock::new(|| {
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
    fn no_asset_can_end_its_element_and_none_needs_a_network() {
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
                assert!(!lower.contains(forbidden), "{name} has {forbidden}");
            }
        }
    }

    #[test]
    fn every_script_is_in_the_bundle() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/src/page/assets");
        for entry in std::fs::read_dir(directory).expect("listed") {
            let name = entry.expect("listed").file_name();
            let is_script = name.to_string_lossy().ends_with(".js");
            let is_bundled = SCRIPTS.iter().any(|&(asset, _)| name == asset);
            assert!(!is_script || is_bundled, "{name:?} is not");
        }
    }

    #[test]
    fn modules_keep_the_rules_of_the_bundle() {
        let mut names: BTreeMap<String, &str> = BTreeMap::new();
        for (module, text) in SCRIPTS {
            for line in text.lines() {
                assert!(!line.starts_with("export default"), "{module}: {line}");
                assert!(
                    !line.starts_with("import ") || line.ends_with("\";"),
                    "{module}: an import on several lines: {line}"
                );
                let line = line.strip_prefix("export ").unwrap_or(line);
                let line = line.strip_prefix("async ").unwrap_or(line);
                let name = ["function ", "function* ", "const ", "let ", "class "]
                    .iter()
                    .find_map(|word| line.strip_prefix(word));
                let Some(name) = name else { continue };
                let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
                let name: String = name.chars().take_while(|&c| is_name(c)).collect();
                let other = (!name.is_empty()).then(|| names.insert(name.clone(), module));
                assert!(
                    other.flatten().is_none(),
                    "{name} stands at the top of {module} and of {}",
                    other.flatten().unwrap_or_default()
                );
            }
        }
    }
}
