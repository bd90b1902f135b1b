//! Explains the mistakes on a command line for which clap's own error would not help: a stray word,
//! an option of another command, and an option that was copied from a page that typesets its
//! hyphens as a dash. The words after `--` belong to the nodes, and can only cause a warning.

use std::ffi::{OsStr, OsString};

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};
use swelkie_protocol::text::short;
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_spec::Key;

use crate::value_list;

/// The options that some commands lack, or spell differently. Each entry has the name
/// that was typed, the option that the command may have instead, and an example of its value.
const COUNTERPARTS: [(&str, &str, &str); 9] = [
    ("n", "node-count", "25"),
    ("trials", "stress-count", "10"),
    ("out", "store", "DIR"),
    ("nodes", "node-count", "25"),
    ("stress-count", "trials", "1000"),
    ("test-count", "trials", "1000"),
    ("store", "out", "DIR"),
    ("contender", "bin", "PROGRAM"),
    ("builtin", "bin", "PROGRAM"),
];

/// The commands that measure gossip, whose options are easily confused.
const MEASURING_COMMANDS: [&[&str]; 2] = [&["compare"], &["lab", "threshold"]];

/// Returns a warning for each option after `--` without which a test would pass too easily. Other
/// options are left alone, because a node may well have its own `--seed`.
pub(crate) fn passed_to_nodes(arguments: &[OsString]) -> Vec<String> {
    let mut warnings = Vec::new();
    for key in [Key::Nemesis, Key::Faults, Key::Assert] {
        let flag = format!("--{}", key.name());
        let mut words = arguments.iter().skip_while(|word| *word != "--");
        if words.any(|word| word.to_string_lossy().split('=').next() == Some(&flag)) {
            warnings.push(format!(
                "{flag} is passed to your node; if you meant it for Swelkie, put it before `--`"
            ));
        }
    }
    warnings
}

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
}

impl Word {
    fn parse(argument: &OsString) -> Word {
        let raw = argument.to_string_lossy();
        let text = raw.trim_start_matches(is_invisible);
        let mut parts = text.split(|c: char| c == '=' || c.is_whitespace());
        let flag = parts.next().unwrap_or_default();
        let plain = flag.replace(is_typographic_dash, "-");
        Word {
            has_prefix: plain.starts_with('-'),
            is_typographic: plain != flag || text != raw,
            name: plain.trim_start_matches('-').to_owned(),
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

/// Rejects a list of conditions that is spread over several words.
///
/// This check precedes parsing, where the second word could be taken for the name of a suite.
pub(crate) fn reject_split_lists(
    definition: &Command,
    arguments: &[OsString],
) -> Result<(), clap::Error> {
    for option in options(definition, arguments) {
        value_list::check_one_word(option, own_arguments(arguments))
            .map_err(|message| clap::Error::raw(ErrorKind::InvalidValue, message))?;
    }
    Ok(())
}

/// Improves an `error` about a stray word, or about an option that belongs to another command. For
/// the latter, clap would suggest an unrelated option with a similar spelling.
pub(crate) fn explain_unknown_argument(
    error: clap::Error,
    definition: &Command,
    arguments: &[OsString],
) -> clap::Error {
    let word = match error.get(ContextKind::InvalidArg) {
        Some(word) if error.kind() == ErrorKind::UnknownArgument => word.to_string(),
        _ => return error,
    };

    if !word.starts_with('-') {
        let takes_node_arguments = options(definition, arguments)
            .iter()
            .any(|option| option.get_id() == Key::Args.name());
        if !takes_node_arguments {
            return error;
        }
        let help = stray_word_help(word.as_ref());
        let message = format!("unexpected argument `{}`\n{help}\n", short(&word));
        return clap::Error::raw(ErrorKind::UnknownArgument, message);
    }

    let name = Word::parse(&word.into()).name;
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

    // Of the measuring commands, only the search lacks these options. The suggested command names
    // the default cluster of a search, because `compare` would otherwise use a grid of 25 nodes.
    for (key, value) in [(Key::Faults, "FILE"), (Key::Nemesis, "partition")] {
        if name == key.name() {
            return Some(format!(
                "to inject faults, use `compare` with a list of settings, as in\n      \
                 swelkie compare --bin ./node --vary k=3,5 \\\n          \
                 --sim --node-count 10 --topology total --{name} {value} -- {{k}}"
            ));
        }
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

/// Returns the two ways to correct a command line on which `word` belongs to no option.
pub(crate) fn stray_word_help(word: &OsStr) -> String {
    format!(
        "help: if it is an argument for your node, end the command with `-- {}`\n\
         help: if it is a second value, repeat the option, as in `--nemesis kill --nemesis pause`",
        safe(&quote(word))
    )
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

    /// Returns the error of a command line, if it has one.
    fn check(line: &str) -> Result<(), String> {
        let line = format!("swelkie {line}");
        let arguments: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let registry = Registry::new();
        Cli::parse_with(&arguments, &registry).map_err(|error| error.to_string())?;
        Ok(())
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
    fn stray_word_is_an_error_with_both_corrections() {
        for command in [
            "test",
            "hunt suite.toml",
            "compare suite.toml",
            "doctor audit",
            "lab threshold",
        ] {
            for (words, stray) in [
                ("--bin python3 node.py", "node.py"),
                ("--bin a node-count 3 -- x", "node-count"),
                ("--bin a --env A B", "B"),
            ] {
                let error = check(&format!("{command} {words}")).expect_err(words);
                assert!(error.contains(&format!("`-- {stray}`")), "{error}");
                assert!(error.contains("repeat the option"), "{error}");
            }
        }
        assert!(!check("serve now").unwrap_err().contains("your node"));
    }

    #[test]
    fn option_of_another_command_gets_its_counterpart() {
        for (line, help) in [
            ("test --trials=5", "`--stress-count 10`"),
            ("compare --n 25", "`--node-count 25`"),
            ("compare --resolution 0.1", "of `swelkie lab threshold`"),
            ("lab threshold --nodes 25", "`--node-count 25`"),
            (
                "lab threshold --nemesis kill",
                "swelkie compare --bin ./node --vary",
            ),
            (
                "lab threshold --faults=a.toml",
                "--node-count 10 --topology total --faults FILE",
            ),
            ("lab threshold --sort median", "of `swelkie compare`"),
            ("compare --topolgy grid", "'--topology'"),
        ] {
            let error = check(line).expect_err(line);
            assert!(error.contains(help), "{line}: {error}");
        }
    }

    #[test]
    fn list_in_several_words_is_shown_as_one() {
        for command in ["compare", "lab threshold --builtin sample --vary fanout"] {
            for (words, list) in [
                ("--node-count 5 25", "--node-count 5,25"),
                ("--node-count 5, 25 -q", "--node-count 5,25"),
                ("--node-count=5 , 25,50", "--node-count 5,25,50"),
                ("--node-count 5 -q --node-count=25", "--node-count 5,25"),
                ("--loss .5% .7%", "--loss .5%,.7%"),
                ("--loss 0% 20%", "--loss 0%,20%"),
            ] {
                let error = check(&format!("{command} {words}")).expect_err(words);
                assert!(error.contains(&format!("write `{list}`")), "{error}");
            }
            let error = check(&format!("{command} --node-count 5,050")).unwrap_err();
            assert!(error.contains("write one thousand as 1000"), "{error}");
        }

        let error = check("compare --topology grid line").unwrap_err();
        assert!(error.contains("--topology grid,line"), "{error}");
        for suite in ["glomers/3d", "3d.toml", "-- 25"] {
            assert_eq!(check(&format!("compare --node-count 5 {suite}")), Ok(()));
        }
    }

    #[test]
    fn ordinary_arguments_are_accepted() {
        for words in [
            "--store time-limit",
            "--env A=–sim",
            "--wrap=–sim",
            "-- –-nemesis partition node-count 3",
        ] {
            assert_eq!(check(&format!("test --bin a {words}")), Ok(()), "{words}");
        }
        assert_eq!(check("new node-count"), Ok(()));
    }
}
