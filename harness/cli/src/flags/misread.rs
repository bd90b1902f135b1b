//! Finds the options on a command line that clap would not recognize as options.
//!
//! Any word without a leading hyphen is an argument for the nodes, which usually ignore it. So an
//! option that has lost its hyphens, or was copied from a page that typesets them as a dash, would
//! silently change the test. The words after `--` are never examined.

use std::ffi::OsString;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};
use swelkie_protocol::text::short;
use swelkie_spec::Key;

/// The options whose names a node's program may well take as a subcommand, as in `server 8080`.
/// Such a word is not reported as an option that has lost its hyphens.
const COMMON_SUBCOMMANDS: [Key; 2] = [Key::Server, Key::Store];

/// The options that `swelkie lab` and the other commands spell differently. Each entry has the name
/// that was typed, the option that the command may have instead, and an example of its value.
const COUNTERPARTS: [(&str, &str, &str); 9] = [
    ("n", "node-count", "25"),
    ("trials", "stress-count", "10"),
    ("out", "store", "DIR"),
    ("nodes", "node-count", "25"),
    ("nemesis", "loss", "5%"),
    ("stress-count", "trials", "1000"),
    ("test-count", "trials", "1000"),
    ("store", "out", "DIR"),
    ("contender", "bin", "PROGRAM"),
];

/// The commands that measure gossip, whose options are easily confused.
const MEASURING_COMMANDS: [&[&str]; 2] = [&["compare"], &["lab", "threshold"]];

/// Returns `true` for the characters that editors and web pages put in the place of a hyphen.
fn is_typographic_dash(character: char) -> bool {
    matches!(
        character,
        // The hyphens, and the figure, en and em dashes, up to the horizontal bar.
        '\u{2010}'
            ..='\u{2015}'
        // The soft hyphen, the hyphen bullet, and the minus signs.
        | '\u{ad}' | '\u{2043}' | '\u{2d7}' | '\u{2212}' | '\u{2796}'
        // The two-em and three-em dashes, and the small and fullwidth forms.
        | '\u{2e3a}' | '\u{2e3b}' | '\u{fe58}' | '\u{fe63}' | '\u{ff0d}'
    )
}

/// Returns `true` for the spaces that a shell does not split at, and for characters without width.
fn is_invisible(character: char) -> bool {
    character.is_whitespace()
        || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// A word of the command line, read as if it were an option.
struct Word {
    /// `true` if the word starts with a hyphen or a dash.
    has_prefix: bool,
    /// `true` if the prefix or the name has a typographic dash, or follows an invisible character.
    is_typographic: bool,
    /// The name without the prefix, and with plain hyphens.
    name: String,
    /// The text after `=`, or after a space that did not separate the words.
    value: Option<String>,
}

impl Word {
    fn parse(argument: &OsString) -> Word {
        let raw = argument.to_string_lossy();
        let text = raw.trim_start_matches(is_invisible);
        let (flag, value) = match text.split_once(|c: char| c == '=' || c.is_whitespace()) {
            Some((flag, value)) => (flag, Some(value.to_owned())),
            None => (text, None),
        };
        let plain = flag.replace(is_typographic_dash, "-");
        Word {
            has_prefix: plain.starts_with('-'),
            is_typographic: plain != flag || text != raw,
            name: plain.trim_start_matches('-').to_owned(),
            value,
        }
    }
}

/// Returns the arguments between the name of the program and `--`.
fn own_arguments(arguments: &[OsString]) -> &[OsString] {
    let mut parts = arguments[1..].split(|argument| argument == "--");
    parts.next().unwrap_or_default()
}

/// Returns the options of the subcommand that `arguments` select, and of the commands above it.
fn options<'a>(definition: &'a Command, arguments: &[OsString]) -> Vec<&'a Arg> {
    let mut command = definition;
    let mut options: Vec<&Arg> = command.get_arguments().collect();
    for argument in own_arguments(arguments) {
        if let Some(subcommand) = command.find_subcommand(argument) {
            command = subcommand;
            options.extend(command.get_arguments());
        }
    }
    options
}

fn has_long_name(option: &Arg, name: &str) -> bool {
    let aliases = option.get_all_aliases().unwrap_or_default();
    option.get_long() == Some(name) || aliases.contains(&name)
}

/// Returns the correct spelling of the option called `name`, such as `--nemesis` or `-w`.
fn spelling(options: &[&Arg], name: &str) -> Option<String> {
    // Check for `--help` and `-h` separately, because clap adds them to a command only when it
    // parses.
    if name == "help" || options.iter().any(|option| has_long_name(option, name)) {
        return Some(format!("--{name}"));
    }

    let letter: char = name.parse().ok()?;
    let has_letter = |option: &&Arg| {
        let aliases = option.get_all_short_aliases().unwrap_or_default();
        option.get_short() == Some(letter) || aliases.contains(&letter)
    };
    (letter == 'h' || options.iter().any(has_letter)).then(|| format!("-{letter}"))
}

/// Rejects an option that is written with a typographic dash, such as `–-nemesis`.
///
/// This check precedes parsing, where such a word could cause an error about something else.
pub(crate) fn reject_dashes(
    definition: &Command,
    arguments: &[OsString],
) -> Result<(), clap::Error> {
    let options = options(definition, arguments);
    for argument in own_arguments(arguments) {
        let word = Word::parse(argument);
        if word.has_prefix
            && word.is_typographic
            && let Some(flag) = spelling(&options, &word.name)
        {
            let message = format!(
                "`{}` has a typographic dash or an invisible character\nhelp: retype it as `{flag}`\n",
                short(argument.as_encoded_bytes())
            );
            return Err(clap::Error::raw(ErrorKind::UnknownArgument, message));
        }
    }
    Ok(())
}

/// Improves an `error` about an option that belongs to another command. clap would suggest an
/// unrelated option with a similar spelling.
pub(crate) fn suggest_counterpart(
    error: clap::Error,
    definition: &Command,
    arguments: &[OsString],
) -> clap::Error {
    let name = match error.get(ContextKind::InvalidArg) {
        Some(flag) if error.kind() == ErrorKind::UnknownArgument => {
            Word::parse(&flag.to_string().into()).name
        }
        _ => return error,
    };
    let Some(help) = counterpart(&name, definition, arguments) else {
        return error;
    };
    let message = format!("this command has no option `--{name}`\nhelp: {help}\n");
    clap::Error::raw(ErrorKind::UnknownArgument, message)
}

/// Returns advice on what to type instead of the option called `name`, if there is any.
fn counterpart(name: &str, definition: &Command, arguments: &[OsString]) -> Option<String> {
    let options = options(definition, arguments);
    let is_accepted = |name: &str| options.iter().any(|option| has_long_name(option, name));
    // Give no advice if the command does have this option. It was then only misplaced, or typed
    // with one hyphen.
    if spelling(&options, name).is_some_and(|flag| flag.starts_with("--")) {
        return None;
    }
    for (typed, option, value) in COUNTERPARTS {
        if typed == name && is_accepted(option) {
            return Some(format!(
                "the closest is `--{option}`, as in `--{option} {value}`"
            ));
        }
    }

    let is_selected = |path: &[&str]| {
        let words = own_arguments(arguments);
        path.iter()
            .all(|name| words.iter().any(|word| word == name))
    };
    if !MEASURING_COMMANDS.into_iter().any(is_selected) {
        return None;
    }
    MEASURING_COMMANDS.into_iter().find_map(|path| {
        let command = path
            .iter()
            .try_fold(definition, |command, name| command.find_subcommand(name))?;
        command
            .get_arguments()
            .find(|option| has_long_name(option, name))?;
        Some(format!(
            "`--{name}` is an option of `swelkie {}`",
            path.join(" ")
        ))
    })
}

/// Returns a warning for each argument of the nodes that was probably meant for Swelkie.
/// `definition` must accept `arguments`.
pub(crate) fn misdirected(definition: &Command, arguments: &[OsString]) -> Vec<String> {
    // Let clap find the nodes' arguments, because only clap knows which words are the values of
    // options.
    let end = 1 + own_arguments(arguments).len();
    let Ok(matches) = definition.clone().try_get_matches_from(&arguments[..end]) else {
        return Vec::new();
    };
    let mut matches = &matches;
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    let Ok(Some(node_arguments)) = matches.try_get_many::<OsString>(Key::Args.name()) else {
        return Vec::new();
    };

    let options = options(definition, arguments);
    let mut warnings = Vec::new();
    let mut node_arguments = node_arguments.peekable();
    while let Some(argument) = node_arguments.next() {
        let word = Word::parse(argument);
        let next = node_arguments.peek().map(|next| next.to_string_lossy());
        let value = word.value.as_deref().or(next.as_deref());

        let is_meant = |option: &&Arg| {
            has_long_name(option, &word.name)
                && (word.name.contains('-') || value.is_some_and(|value| suits(option, value)))
        };
        let question = if word.has_prefix && word.is_typographic {
            "should its dash be hyphens?".to_owned()
        } else if options.iter().any(is_meant) {
            format!("did you mean `--{}`?", word.name)
        } else {
            continue;
        };
        warnings.push(format!(
            "`{}` goes to the node; {question} If not, put it after `--`",
            short(argument.as_encoded_bytes())
        ));
    }
    warnings
}

/// Returns `true` if `value` looks like a value of `option`. If so, the word before it was probably
/// meant as that option, although it has no leading hyphens.
fn suits(option: &Arg, value: &str) -> bool {
    let mut subcommands = COMMON_SUBCOMMANDS.iter();
    if subcommands.any(|key| option.get_id() == key.name()) {
        return false;
    }

    // A numeric option may also have a unit, as in `100ms` or `2n`.
    let is_number = value.starts_with(|c: char| c.is_ascii_digit())
        && (option.is_allow_negative_numbers_set() || value.parse::<f64>().is_ok());
    let first_item = value.split(',').next().unwrap_or_default();
    let choices = option.get_possible_values();
    is_number || choices.iter().any(|each| each.matches(first_item, false))
}

#[cfg(test)]
mod tests {
    use swelkie::Registry;

    use super::*;
    use crate::Cli;

    const COMMANDS: [&str; 5] = [
        "test",
        "hunt",
        "suite glomers",
        "compare",
        "--color never doctor audit",
    ];

    /// Returns the warnings about a command line, or its error.
    fn check(line: &str) -> Result<Vec<String>, String> {
        let line = format!("swelkie {line}");
        let arguments: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let registry = Registry::new();
        Cli::parse_with(&arguments, &registry).map_err(|error| error.to_string())?;
        Ok(misdirected(&Cli::definition(&registry), &arguments))
    }

    #[track_caller]
    fn assert_rejected(line: &str, flag: &str) {
        let error = check(line).expect_err(line);
        assert!(error.contains(&format!("retype it as `{flag}`")), "{error}");
    }

    #[test]
    fn typographic_dash_in_an_option_is_an_error() {
        for command in COMMANDS {
            assert_rejected(&format!("{command} –-nemesis partition"), "--nemesis");
        }
        for dash in "‐‑‒–—―−﹘﹣－".chars() {
            assert_rejected(&format!("test {dash}sim"), "--sim");
        }
        for (line, flag) in [
            ("test -–nemesis partition", "--nemesis"),
            ("test ––nemesis=partition", "--nemesis"),
            ("test —nemesis\u{a0}partition", "--nemesis"),
            ("test ‑‑node‑count 3", "--node-count"),
            ("test --node–count 3", "--node-count"),
            ("test \u{a0}--nemesis partition", "--nemesis"),
            ("test \u{200b}--nemesis partition", "--nemesis"),
            ("test –w echo", "-w"),
            ("test –n a", "-n"),
            ("test —node a", "--node"),
            ("test —no-ssh", "--no-ssh"),
            ("test —verbose", "--verbose"),
            ("test —help", "--help"),
            ("hunt —budget 1m", "--budget"),
            ("suite glomers --only a —sim", "--sim"),
            ("serve —port 80", "--port"),
        ] {
            assert_rejected(line, flag);
        }
    }

    #[test]
    fn option_that_goes_to_the_node_causes_a_warning() {
        for command in COMMANDS {
            assert_eq!(
                check(&format!("{command} --bin a node-count 3 --sim -- rate 5")).unwrap(),
                [
                    "`node-count` goes to the node; did you mean `--node-count`? If not, put it after `--`"
                ]
            );
        }
        for words in [
            "log-stderr",
            "node–count 3",
            "rate 0.5",
            "rate=5",
            "nodes 3",
            "latency 100ms",
            "concurrency 2n",
            "nemesis partition,kill",
            "–-nemsis partition",
            "— node.py",
        ] {
            let warnings = check(&format!("test --bin a {words}")).unwrap();
            assert_eq!(warnings.len(), 1, "{words}: {warnings:?}");
        }
    }

    #[test]
    fn option_of_another_command_gets_its_counterpart() {
        for (line, help) in [
            ("test --trials=5", "`--stress-count 10`"),
            ("compare --n 25", "`--node-count 25`"),
            ("compare --vary fanout", "of `swelkie lab threshold`"),
            ("lab threshold --nodes 25", "`--node-count 25`"),
            ("lab threshold --nemesis loss", "`--loss 5%`"),
            ("lab threshold --sort median", "of `swelkie compare`"),
            ("compare --topolgy grid", "'--topology'"),
        ] {
            let error = check(line).expect_err(line);
            assert!(error.contains(help), "{line}: {error}");
        }
    }

    #[test]
    fn ordinary_arguments_are_accepted_silently() {
        for words in [
            "server",
            "server 8080",
            "store data",
            "client 127.0.0.1:80",
            "node echo",
            "rate",
            "my-mode 3",
            "a–b",
            "--store time-limit",
            "--env A=–sim",
            "--wrap=–sim",
            "-- –-nemesis partition node-count 3",
        ] {
            assert_eq!(
                check(&format!("test --bin a {words}")),
                Ok(vec![]),
                "{words}"
            );
        }
        assert_eq!(check("new node-count"), Ok(vec![]));
    }
}
