//! The experiments that come with Swelkie: the files under `harness/lab/experiments/`.

use swelkie_nodes::Registry;
use swelkie_protocol::text::unknown;

use super::Experiment;

macro_rules! experiments {
    ($($name:literal,)*) => {
        const FILES: &[(&str, &str)] = &[
            $(($name, include_str!(concat!("../../experiments/", $name, ".toml"))),)*
        ];
    };
}

experiments! {
    "threshold",
    "loss",
    "mean",
    "coverage",
    "rounds",
    "demers",
    "sparse",
    "neighborhoods",
    "coin",
    "hubs",
    "uplink",
}

/// A name that no shipped experiment has.
#[derive(Debug, thiserror::Error)]
#[error(
    "{}; to run a file, use `swelkie lab FILE`",
    unknown("experiment", .0, FILES.iter().map(|(name, _)| *name).chain(["all"]))
)]
pub struct UnknownExperiment(String);

/// Lists the names and titles of the shipped experiments.
pub fn list() -> impl Iterator<Item = (&'static str, String)> {
    FILES.iter().map(|file| (file.0, parse(file).title))
}

/// Returns the shipped experiment called `name`.
///
/// # Errors
/// Returns an error if there is no such experiment.
pub fn find(name: &str) -> Result<Experiment, UnknownExperiment> {
    let respelled = name.replace("neighbour", "neighbor");
    FILES
        .iter()
        .find(|(shipped, _)| *shipped == respelled)
        .map(parse)
        .ok_or_else(|| UnknownExperiment(name.to_owned()))
}

fn parse((name, text): &(&str, &str)) -> Experiment {
    let mut experiment =
        Experiment::parse(name, text, &Registry::new()).unwrap_or_else(|error| panic!("{error}"));
    // The conclusion of a shipped experiment can be trusted, because users cannot edit its
    // conditions.
    experiment.conclusion = experiment.note.take();
    experiment
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shipped_experiments_parse_and_are_documented() {
        for (name, _) in FILES {
            let experiment = find(name).unwrap_or_else(|error| panic!("{error}"));
            assert!(
                !experiment.title.is_empty() && !experiment.description.is_empty(),
                "{name}"
            );
            assert!(!experiment.source.is_empty(), "{name}");
            assert!(experiment.conclusion.is_some(), "{name}");
        }
    }
}
