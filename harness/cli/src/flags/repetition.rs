//! Warns when a flag is given twice, so that its later value replaces the earlier one.
//!
//! The last value counts, because it is convenient to append a flag to a reproduce command. But a
//! second `--faults` or `--checker` would leave a part of the test out, which must not go
//! unnoticed.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command, value_parser};
use swelkie_protocol::text::short;

/// Returns a warning for each value in `arguments` that a later, different value of its flag
/// overrides. `definition` must accept `arguments`.
pub(crate) fn overridden(definition: Command, arguments: &[OsString]) -> Vec<String> {
    // clap forgets an overridden value, so parse again with flags that keep all of theirs.
    let Ok(matches) = keep_all_values(definition.clone()).try_get_matches_from(arguments) else {
        return Vec::new();
    };
    let (mut command, mut matches) = (&definition, &matches);
    while let Some((name, inner)) = matches.subcommand()
        && let Some(subcommand) = command.find_subcommand(name)
    {
        command = subcommand;
        matches = inner;
    }

    let mut warnings = Vec::new();
    for flag in command.get_arguments().filter(|flag| takes_one_value(flag)) {
        let mut values = matches.get_raw(flag.get_id().as_str()).unwrap_or_default();
        let (Some(name), Some(last)) = (flag.get_long(), values.next_back()) else {
            continue;
        };
        for value in values.filter(|&value| value != last) {
            warnings.push(format!(
                "--{name} {} has no effect, because --{name} {} overrides it",
                short(value.as_encoded_bytes()),
                short(last.as_encoded_bytes())
            ));
        }
    }
    warnings
}

fn keep_all_values(command: Command) -> Command {
    let keep = |flag: Arg| {
        if takes_one_value(&flag) {
            flag.action(ArgAction::Append)
                .value_parser(value_parser!(OsString))
        } else {
            flag
        }
    };
    command.mut_args(keep).mut_subcommands(keep_all_values)
}

fn takes_one_value(flag: &Arg) -> bool {
    let is_switch = flag
        .get_num_args()
        .is_some_and(|count| !count.takes_values());
    matches!(flag.get_action(), ArgAction::Set) && !flag.is_positional() && !is_switch
}
