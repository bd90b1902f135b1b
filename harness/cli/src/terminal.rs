//! Terminal output: colors, errors, warnings and spinners.

use std::fmt::Display;
use std::io::{IsTerminal as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use anyhow::{Context as _, Result, bail};
use indicatif::{ProgressBar, ProgressStyle};
use swelkie_report::summary::SummaryWriter;

use super::Color;

/// The width to use if a layout needs one, but [`stdout_width`] is unknown.
pub(crate) const DEFAULT_WIDTH: usize = 100;

/// Sets the color mode for all later output.
pub(crate) fn set_color(color: Color) {
    match color {
        // anstream checks the terminal, NO_COLOR, CLICOLOR and CLICOLOR_FORCE.
        Color::Auto => {}
        Color::Always => ColorChoice::Always.write_global(),
        Color::Never => ColorChoice::Never.write_global(),
    }
}

/// Returns `true` if stdout should be colored.
pub(crate) fn color_on_stdout() -> bool {
    AutoStream::choice(&std::io::stdout()) != ColorChoice::Never
}

/// Returns `true` if stderr is a terminal, the process is not in CI, and neither `-v` nor
/// `RUST_LOG` has turned on Swelkie's own log.
pub(crate) fn is_stderr_interactive() -> bool {
    let in_ci = std::env::var_os("CI").is_some_and(|value| !value.is_empty() && value != "false");
    std::io::stderr().is_terminal() && !in_ci && !super::logging::is_enabled()
}

/// Prints an error to stderr, in the style of clap.
pub(crate) fn print_error(message: &str) {
    let bold_red = AnsiColor::Red.on_default().bold();
    eprintln!("{} {message}", paint("error:", bold_red));
}

/// Prints a warning to stderr.
pub(crate) fn warn(text: &str) {
    let text = swelkie_protocol::text::printable(text);
    let yellow = AnsiColor::Yellow.on_default();
    eprintln!("{} {text}", paint("warning:", yellow));
}

/// Prints a note that this build is unoptimized. Call this before work that is limited by the CPU.
pub(crate) fn note_unoptimized() {
    note(
        "this build is unoptimized, and several times slower; if this takes minutes, use \
         `cargo run --release` or `cargo install`",
    );
}

/// Prints a note to stderr.
pub(crate) fn note(text: &str) {
    let cyan = AnsiColor::Cyan.on_default();
    eprintln!("{} {text}", paint("note:", cyan));
}

/// Prints warnings that may contain text from nodes to stderr.
pub(crate) fn warn_all(warnings: &[String]) {
    for warning in warnings {
        warn(&swelkie_report::summary::safe(warning));
    }
}

fn paint(text: impl Display, style: Style) -> String {
    format!("{style}{text}{style:#}")
}

/// Escapes and truncates an untrusted name for display.
pub(crate) fn display_name(text: &str) -> String {
    swelkie_protocol::text::excerpt(text.as_bytes(), 64)
}

/// The time for which the program that opens a browser is given the chance to fail. If it succeeds,
/// it may keep running until the browser is closed.
const OPENER_PATIENCE: Duration = Duration::from_secs(2);

/// Opens a file in a browser, without waiting for the browser to exit.
pub(crate) fn open_in_browser(file: &Path) -> Result<()> {
    let opener = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let mut child = Command::new(opener)
        .arg(file)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .with_context(|| format!("cannot open a browser with {opener}"))?;

    // Reap the child, which would otherwise remain a zombie for as long as `serve` runs.
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(child.wait()));
    match receiver.recv_timeout(OPENER_PATIENCE) {
        Ok(Ok(status)) if !status.success() => bail!("{opener} could not open a browser"),
        _ => Ok(()),
    }
}

/// Returns the width of stdout: `COLUMNS` if set, else the terminal's, or `None` for a pipe.
pub(crate) fn stdout_width() -> Option<usize> {
    if let Ok(text) = std::env::var("COLUMNS")
        && let Ok(columns) = text.parse::<usize>()
        && columns > 0
    {
        return Some(columns);
    }

    let (terminal_size::Width(columns), _) = terminal_size::terminal_size_of(std::io::stdout())?;
    (columns > 0).then_some(usize::from(columns))
}

/// Creates a summary writer that wraps at the width of stdout.
pub(crate) fn summary_writer(color: bool) -> SummaryWriter {
    SummaryWriter::new(color).with_width(stdout_width().unwrap_or(usize::MAX))
}

/// Returns `true` if the locale is UTF-8 or unset.
pub(crate) fn supports_unicode() -> bool {
    let locales =
        ["LC_ALL", "LC_CTYPE", "LANG"].map(|name| std::env::var(name).unwrap_or_default());
    is_unicode(locales.iter().map(String::as_str))
}

/// Returns `true` if the first non-empty locale is UTF-8, or if all are empty.
fn is_unicode<'a>(mut locales: impl Iterator<Item = &'a str>) -> bool {
    locales
        .find(|locale| !locale.is_empty())
        .is_none_or(|locale| {
            let locale = locale.to_ascii_lowercase();
            locale.contains("utf-8") || locale.contains("utf8")
        })
}

/// The time after which a slow task shows a spinner.
const SPINNER_DELAY: Duration = Duration::from_secs(1);

/// The time between the frames of a spinner.
const SPINNER_TICK: Duration = Duration::from_millis(120);

/// Runs `work`. If it takes over a second, shows `label` on stderr with a spinner. If stderr is not
/// interactive, prints `label` once as a plain line instead.
pub(crate) fn with_spinner<T>(label: &str, work: impl FnOnce() -> T) -> T {
    // Nothing is ever sent. Dropping the sender ends the spinner, even if `work` panics.
    let (sender, receiver) = mpsc::channel();
    thread::scope(|scope| {
        scope.spawn(move || spin_until_disconnected(label, &receiver));
        let result = work();
        drop(sender);
        result
    })
}

/// Shows `label` until the sender of `receiver` is dropped. Shows nothing if that happens quickly.
fn spin_until_disconnected(label: &str, receiver: &Receiver<()>) {
    if receiver.recv_timeout(SPINNER_DELAY) != Err(RecvTimeoutError::Timeout) {
        return;
    }
    if !is_stderr_interactive() {
        let _ = writeln!(std::io::stderr(), "{label} …");
        return;
    }

    let style =
        ProgressStyle::with_template("{spinner} {msg} {elapsed}").expect("the template is valid");
    let bar = ProgressBar::new_spinner()
        .with_style(style)
        .with_elapsed(SPINNER_DELAY);
    bar.set_message(label.to_owned());
    bar.enable_steady_tick(SPINNER_TICK);

    let _ = receiver.recv();
    bar.finish_and_clear();
}

#[cfg(test)]
mod tests {
    use super::is_unicode;

    #[test]
    fn first_set_locale_decides_unicode_support() {
        for (locales, expected) in [
            (["", "", ""], true),
            (["", "", "en_GB.UTF-8"], true),
            (["C", "", "en_GB.UTF-8"], false),
            (["C.utf8", "", "POSIX"], true),
            (["", "de_DE.ISO-8859-1", "C.UTF-8"], false),
        ] {
            assert_eq!(is_unicode(locales.into_iter()), expected, "{locales:?}");
        }
    }
}
