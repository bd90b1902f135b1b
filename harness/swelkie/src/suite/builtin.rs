//! The built-in suites, which `swelkie suite` runs by name.

/// The name and TOML source of each built-in suite.
pub const BUILTIN_SUITES: [(&str, &str); 2] = [
    ("glomers", include_str!("builtin/glomers.toml")),
    ("scoreboard", include_str!("builtin/scoreboard.toml")),
];

/// Looks up a built-in suite. Returns its source and the prefix of the selected test names.
///
/// `glomers` selects all tests, and `glomers/3d` selects those whose names start with `3d`.
#[must_use]
pub fn find_builtin(name: &str) -> Option<(&'static str, &str)> {
    let (suite, prefix) = name.split_once('/').unwrap_or((name, ""));
    let (_, source) = BUILTIN_SUITES
        .into_iter()
        .find(|(known, _)| *known == suite)?;
    Some((source, prefix))
}
