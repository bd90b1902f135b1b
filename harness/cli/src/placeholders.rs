//! Placeholders such as `{fanout}`, through which `--vary` passes a setting to the user's program.

use swelkie::RunSpec;
use swelkie_lab::threshold::placeholder;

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
