//! `swelkie compare --vary`: turns a contender into one contender for each combination of settings.

use anyhow::Result;
use itertools::Itertools as _;
use swelkie::Registry;
use swelkie::nodes::registry::{assignments, with_parameter};
use swelkie::suite::Setting;
use swelkie_lab::threshold::{Candidates, placeholder};
use swelkie_protocol::text::{grouped, short};

use super::{Contender, Origin};
use crate::error::bail_usage;
use crate::placeholders;

/// The maximum number of contenders. The ranking compares each contender with every other.
const MAX_CONTENDERS: usize = 500;

/// The maximum number of runs of all contenders together. Their reports are kept in memory.
const MAX_RUNS: u64 = 10_000;

/// The value of a `--vary`.
#[derive(Clone, Debug)]
pub(super) struct Parameter {
    name: String,
    values: Vec<String>,
}

pub(super) fn parse_parameter(text: &str) -> Result<Parameter, String> {
    const EXPECTED: &str = "expected a name and a list of values, such as fanout=2,4,8";

    let (name, list) = text.split_once('=').ok_or(EXPECTED)?;
    let name = name.trim();
    if !placeholders::is_parameter_name(name) {
        return Err(EXPECTED.to_owned());
    }

    let values: Vec<&str> = list.split(',').map(str::trim).collect();
    if values.contains(&"") {
        return Err(format!("a value is empty; {EXPECTED}"));
    }
    if let Some(value) = values.iter().duplicates().next() {
        return Err(format!("`{}` is listed twice", short(value)));
    }
    // `lab threshold --vary` takes a range. Here, the program would receive it as one argument.
    if values
        .iter()
        .any(|value| value.parse::<Candidates>().is_ok())
    {
        return Err(format!(
            "{EXPECTED}; to search a range, use `swelkie lab threshold`"
        ));
    }

    Ok(Parameter {
        name: name.to_owned(),
        values: values.into_iter().map(str::to_owned).collect(),
    })
}

/// Replaces each of `contenders` with one contender for each combination of the `parameters` that
/// it takes. A contender that takes none stays as it is, and serves as a reference.
pub(super) fn expand(
    contenders: &[Contender],
    parameters: &[Parameter],
    registry: &Registry,
) -> Result<Vec<Contender>> {
    if let Some(name) = parameters.iter().map(|each| &each.name).duplicates().next() {
        bail_usage!(
            "--vary {name} is given twice\nhelp: list all values at once, as in --vary {name}=2,4,8"
        );
    }
    for Parameter { name, .. } in parameters {
        if !contenders.iter().any(|each| takes(each, name, registry)) {
            bail_usage!(
                "--vary {name}: {}",
                describe_unused(contenders, name, registry)
            );
        }
    }

    let mut expanded = Vec::new();
    for contender in contenders {
        let own = parameters
            .iter()
            .filter(|parameter| takes(contender, &parameter.name, registry));
        // The product of no parameters has one element, which is the empty combination.
        for settings in own.map(Parameter::settings).multi_cartesian_product() {
            if expanded.len() >= MAX_CONTENDERS && !settings.is_empty() {
                bail_usage!(
                    "--vary would create more than {MAX_CONTENDERS} contenders, one for each \
                     combination of settings\nhelp: list fewer values, or vary fewer parameters"
                );
            }
            expanded.push(with_settings(contender, settings, contenders.len() == 1));
        }
    }

    if !parameters.is_empty() {
        for contender in &expanded {
            placeholders::check_filled(&contender.spec)?;
        }
    }
    Ok(expanded)
}

/// Refuses to run each of `contenders` with too many `seeds`, if `--vary` or a list of `networks` has
/// multiplied them.
pub(super) fn check_run_count(contenders: &[Contender], seeds: u64, networks: u64) -> Result<()> {
    let each = seeds.saturating_mul(networks);
    let runs = each.saturating_mul(contenders.len() as u64);
    let is_multiplied = networks > 1 || contenders.iter().any(|each| !each.settings.is_empty());
    if runs > MAX_RUNS && is_multiplied {
        bail_usage!(
            "the comparison would need {} runs, {} for each contender, but the limit is {}\n\
             help: list fewer values, or run fewer seeds",
            grouped(runs),
            grouped(each),
            grouped(MAX_RUNS)
        );
    }
    Ok(())
}

impl Parameter {
    fn settings(&self) -> Vec<Setting> {
        let settings = self.values.iter().map(|value| Setting {
            parameter: self.name.clone(),
            value: value.clone(),
        });
        settings.collect()
    }
}

/// Returns `true` if `contender` is a program with the placeholder of `parameter`, or a built-in
/// node that has this parameter and leaves it open.
fn takes(contender: &Contender, parameter: &str, registry: &Registry) -> bool {
    if contender.origin != Origin::Builtin {
        return placeholders::is_used(&contender.spec, parameter);
    }
    let is_set = assignments(&contender.name).any(|(name, _)| name == parameter);
    has_parameter(&contender.name, parameter, registry) && !is_set
}

fn has_parameter(node: &str, parameter: &str, registry: &Registry) -> bool {
    let entry = registry.find(node);
    entry.is_some_and(|entry| entry.parameters.iter().any(|each| each.name == parameter))
}

/// Explains why none of `contenders` takes `parameter`.
fn describe_unused(contenders: &[Contender], parameter: &str, registry: &Registry) -> String {
    if contenders.iter().any(|each| each.origin != Origin::Builtin) {
        return placeholders::describe_unused(parameter);
    }

    let mut nodes = contenders.iter().map(|each| &each.name);
    match nodes.find(|node| has_parameter(node, parameter, registry)) {
        Some(node) => format!(
            "--builtin {node} already sets `{parameter}`\nhelp: remove the parameter from --builtin"
        ),
        None => format!(
            "no contender has a parameter `{parameter}`\n\
             help: `swelkie list nodes` shows the parameters of each built-in node"
        ),
    }
}

/// Returns `template` with these `settings`. `is_alone` is `true` if it is the only node that the
/// user named.
fn with_settings(template: &Contender, settings: Vec<Setting>, is_alone: bool) -> Contender {
    let mut name = template.name.clone();
    let mut spec = template.spec.clone();
    // The settings that the name does not show yet.
    let mut unnamed = Vec::new();
    for Setting { parameter, value } in &settings {
        if template.origin == Origin::Builtin {
            name = with_parameter(&name, parameter, value);
            spec.builtin = Some(name.clone());
            continue;
        }

        spec = placeholders::fill(&spec, parameter, value);
        if name.contains(&placeholder(parameter)) {
            name = name.replace(&placeholder(parameter), value);
        } else {
            unnamed.push(format!("{parameter}={value}"));
        }
    }

    if !unnamed.is_empty() {
        // Leave out a path that every row would repeat.
        name = match template.origin {
            Origin::Bin if is_alone => unnamed.join(","),
            _ => format!("{name}:{}", unnamed.join(",")),
        };
    }
    Contender {
        name,
        spec,
        origin: template.origin,
        varied_node: (!settings.is_empty()).then(|| template.name.clone()),
        settings,
    }
}
