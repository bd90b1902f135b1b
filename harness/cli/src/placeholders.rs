//! Placeholders such as `{fanout}`, through which `--vary` passes a setting to the user's program.

use anyhow::Result;
use swelkie::RunSpec;
use swelkie_lab::threshold::placeholder;

use crate::error::bail_usage;

/// Returns `template` with `value` in place of the placeholder of `parameter`, in the program's
/// arguments and in the values of its variables.
pub(crate) fn fill(template: &RunSpec, parameter: &str, value: &str) -> RunSpec {
    let placeholder = placeholder(parameter);
    let mut spec = template.clone();
    let arguments = spec.args.iter_mut().flatten();
    let variables = spec.env.iter_mut().flatten();
    for word in arguments.chain(variables.filter_map(|variable| variable.value.as_mut())) {
        if let Some(text) = word.to_str() {
            *word = text.replace(&placeholder, value).into();
        }
    }
    spec
}

/// Returns `true` if `template` passes `parameter` to the program.
pub(crate) fn is_used(template: &RunSpec, parameter: &str) -> bool {
    fill(template, parameter, "") != *template
}

/// Returns the error message for a `parameter` that nothing passes to the program.
pub(crate) fn describe_unused(parameter: &str) -> String {
    let placeholder = placeholder(parameter);
    format!(
        "no argument or variable of the program contains `{placeholder}`\n\
         help: end the command with `-- {placeholder}`, or add `--env NAME={placeholder}`"
    )
}

/// Checks that `spec`, whose placeholders have been filled, has none left.
///
/// # Errors
/// Returns a usage error that names the first placeholder.
pub(crate) fn check_filled(spec: &RunSpec) -> Result<()> {
    let variables = spec.env.iter().flatten();
    let values = variables.filter_map(|variable| variable.value.as_ref());
    let mut words = spec
        .args()
        .iter()
        .chain(values)
        .filter_map(|word| word.to_str());
    if let Some(name) = words.find_map(find_placeholder) {
        bail_usage!(
            "the program would receive `{}` as it is, because no --vary defines `{name}`\n\
             help: write a value in its place, or vary it too",
            placeholder(name)
        );
    }
    Ok(())
}

/// Returns the name in the first placeholder of `word`.
fn find_placeholder(word: &str) -> Option<&str> {
    word.match_indices('{').find_map(|(start, _)| {
        let (name, _) = word[start + 1..].split_once('}')?;
        // `${HOME}` belongs to a shell, and `{2}` to a regular expression.
        let is_placeholder = !word[..start].ends_with('$')
            && name.starts_with(char::is_alphabetic)
            && is_parameter_name(name);
        is_placeholder.then_some(name)
    })
}

/// Returns `true` if `--vary` accepts `name` as that of a parameter.
pub(crate) fn is_parameter_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .chars()
            .all(|c| c.is_alphanumeric() || "-_.".contains(c))
}
