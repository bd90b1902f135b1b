//! The experiments that come with Swelkie: the files under `harness/lab/experiments/`.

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
    "rounds",
    "demers",
    "sparse",
    "neighbourhoods",
    "coin",
    "hubs",
    "uplink",
}

/// Their names and titles.
///
/// # Panics
/// If one is no experiment, which a test rules out.
pub fn list() -> impl Iterator<Item = (&'static str, String)> {
    FILES.iter().map(|(name, text)| {
        let experiment = Experiment::parse(name, text);
        let experiment = experiment.unwrap_or_else(|error| panic!("{error}"));
        (*name, experiment.title)
    })
}

/// The one of this name.
///
/// # Errors
/// If there is none: which there are.
pub fn find(name: &str) -> Result<Experiment, String> {
    let Some((name, text)) = FILES.iter().find(|file| file.0 == name) else {
        let names = FILES.iter().map(|file| file.0).chain(["all"]);
        let unknown = unknown("experiment", name, names);
        return Err(format!("{unknown}; for a file write `swelkie lab FILE`"));
    };
    Experiment::parse(name, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_experiment_is_one_and_says_what_it_is_about_and_where_its_numbers_come_from() {
        for (name, _) in FILES {
            let experiment = find(name).unwrap_or_else(|error| panic!("{error}"));
            assert!(
                !experiment.title.is_empty() && !experiment.about.is_empty(),
                "{name}"
            );
            assert!(!experiment.source.is_empty(), "{name}");
        }
    }
}
