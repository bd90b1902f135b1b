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

/// Returns the Gossip Glomers challenge of the built-in test `name`, such as `3d` for `3d burst`.
#[must_use]
pub fn challenge_of(name: &str) -> &str {
    name.split_once(' ').map_or(name, |(number, _)| number)
}

/// Returns one name for two tests of a built-in suite that have the same options, and so run only
/// once.
///
/// The names start with the number of a Gossip Glomers challenge, so `3d burst` and `3e burst`
/// become `3d+3e burst`.
#[must_use]
pub fn joint_name(first: &str, second: &str) -> String {
    let (number, description) = first.split_once(' ').unwrap_or((first, ""));
    format!("{number}+{} {description}", challenge_of(second))
}
