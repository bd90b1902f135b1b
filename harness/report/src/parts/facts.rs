//! A list of labeled values.

use maud::{Html, html};
use swelkie_protocol::text::excerpt;

use crate::page::safe_line;
use crate::summary::{SummaryWriter, safe};

/// The length at which a command is truncated. A part of a command would be another command, so this
/// is far above real use. It only bounds the size of the page for a damaged or hostile run.
const MAX_COMMAND_CHARS: usize = 32 << 10;

/// A labeled value. One with an empty name continues the fact before it.
#[derive(Clone, Debug)]
pub struct Fact {
    name: &'static str,
    text: String,
    is_command: bool,
}

impl Fact {
    /// Creates a fact that is shown as plain text.
    pub fn new(name: &'static str, text: impl ToString) -> Fact {
        Fact {
            name,
            text: text.to_string(),
            is_command: false,
        }
    }

    /// Creates a fact that users copy, such as a command or a path. A terminal does not wrap it, and
    /// on a page, one click selects all of it.
    pub fn command(name: &'static str, command: impl ToString) -> Fact {
        Fact {
            is_command: true,
            ..Fact::new(name, command)
        }
    }
}

/// Writes one line for each of `facts`.
pub fn write_facts(out: &mut SummaryWriter, facts: &[Fact]) {
    for fact in facts {
        if fact.is_command {
            out.fact_unwrapped(fact.name, &safe(&fact.text));
        } else {
            out.fact(fact.name, &safe(&fact.text));
        }
    }
}

/// Renders `facts` as a list of names and values.
#[must_use]
pub fn render_facts(facts: &[Fact]) -> Html {
    html! {
        @if !facts.is_empty() {
            dl.facts {
                @for fact in facts {
                    dt { (fact.name) }
                    @if fact.is_command {
                        dd.wide { code.command { (excerpt(&fact.text, MAX_COMMAND_CHARS)) } }
                    } @else {
                        dd { (safe_line(&fact.text)) }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_command_is_not_truncated() {
        let command = format!("swelkie test {}", "x".repeat(10_000));
        let html = render_facts(&[Fact::command("reproduce", &command)]).into_string();
        assert!(html.contains(&command));
    }
}
