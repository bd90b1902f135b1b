use std::time::Duration;

use insta::assert_snapshot;
use proptest::prelude::*;
use serde::Serialize;

use super::*;
use crate::units::{ByteRate, HumanDuration, Percentage};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Config {
    mode: Option<Mode>,
    timeout: Option<HumanDuration>,
    loss: Option<Percentage>,
    bandwidth: Option<ByteRate>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Mode {
    Push,
    PushPull,
}

fn error(text: &str) -> Diagnostic {
    let source = Source::new("config.toml", text);
    source.parse_toml::<Config>().unwrap_err()
}

#[test]
fn quantities_round_trip() {
    let config = Config {
        mode: Some(Mode::Push),
        timeout: Some(HumanDuration(Duration::from_nanos(1_500_000_001))),
        loss: Some(Percentage(0.999)),
        bandwidth: Some(ByteRate(65_536.0)),
    };
    let source = Source::new("config.toml", &toml::to_string(&config).unwrap());
    assert_eq!(source.parse_toml(), Ok(config));
}

#[test]
fn unknown_key_suggests_closest() {
    assert_snapshot!(error("mode = \"push\"\ntimeuot = \"1s\"\n"));
}

#[test]
fn unknown_variant_suggests_closest() {
    assert_snapshot!(error("mode = \"pushpull\""));
}

#[test]
fn bare_number_suggests_unit() {
    assert_snapshot!(error("timeout = 5"));
}

#[test]
fn unquoted_string_suggests_quotes() {
    assert_eq!(error("timeout = 5s").help(), Some("add quotes: \"5s\""));
}

#[test]
fn characters_that_only_look_like_toml_are_named() {
    for (text, name) in [
        ("mode = “push”", "curly quotes"),
        ("timeout = “200 ms”", "curly quotes"),
        ("mode = ‘push’", "curly quotes"),
        ("mode = \"push”\n", "curly quotes"),
        ("mode = [\"a\", “b”]", "curly quotes"),
        ("mode\u{a0}= \"push\"", "non-breaking"),
        ("mode =\u{a0}\"push\"", "non-breaking"),
        ("# it’s\ntimeout = 5s # “five”", "add quotes"),
    ] {
        let error = error(text);
        assert!(
            error.help().is_some_and(|help| help.contains(name)),
            "{error}"
        );
    }
}

#[test]
fn deep_nesting_is_rejected() {
    let level = format!("{{{}a = ", "a.".repeat(9));
    let text = format!("mode = {}1{}", level.repeat(9), "}".repeat(9));
    assert_eq!(
        error(&text).message(),
        "tables and arrays are nested more than 64 deep"
    );
}

#[test]
fn single_line_has_location_label_and_help() {
    assert_eq!(
        error("\nmode = \"psh\"").to_line(),
        "config.toml:2:8: unknown variant `psh`; expected `push` or `push-pull`; did you mean `push`?"
    );
}

#[test]
fn warning_without_location_keeps_label() {
    let warning = Diagnostic::warning("no fault is scheduled")
        .with_label("the run is too short")
        .with_help("raise --time-limit");
    assert_snapshot!(warning);
}

#[test]
fn control_characters_and_ci_commands_are_escaped() {
    for text in [
        "\"\\u001b[2J\\n::error::\" = 1",
        "mode = \"\u{1b}[2J\"",
        "mode = \"\u{9b}2J ##[error]\"",
    ] {
        let rendered = error(text).to_string();
        assert_eq!(printable(&rendered), rendered);
        assert!(!rendered.contains(['\u{1b}', '\u{9b}']), "{rendered}");
    }
}

proptest! {
    #[test]
    fn rendering_never_panics(text in "[a=\"é界\t\r\n\u{200d}\u{301} ]{0,200}", start in 0..300usize, len in 0..50usize) {
        let source = Source::new("config.toml", &text);
        let _ = source.error(start..start + len, "message").to_string();
        if let Err(error) = source.parse_toml::<Config>() {
            let _ = error.to_string();
        }
    }
}
