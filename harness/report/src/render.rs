//! Writes the derived files of a finished run: the HTML report, `junit.xml` and the EDN files.
//!
//! The verdict is final before rendering starts. An error or panic in a renderer is reported, but
//! does not change the verdict or stop the other renderers.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use swelkie_analysis::propagation::MAX_JOURNAL_BYTES;
use swelkie_store::archive::Archive;
use swelkie_store::regular_file;

use crate::ci;
use crate::export::maelstrom;
use crate::html::{self, HtmlOptions};

/// The file name of the HTML report.
pub const REPORT: &str = "report.html";

/// The name of a file in the run directory, and the function that writes it.
type Renderer = (&'static str, fn(&Archive) -> io::Result<()>);

/// Writes `junit.xml`. Returns a warning if that fails.
#[must_use]
pub fn junit(archive: &Archive) -> Vec<String> {
    render(&[("junit.xml", ci::write_junit)], archive)
}

/// Writes the HTML report. Returns a warning if that fails.
#[must_use]
pub fn html(archive: &Archive) -> Vec<String> {
    render(&[(REPORT, write_report)], archive)
}

/// Writes Maelstrom's `results.edn` and `jepsen.log`, and `history.edn` unless the run's records
/// were discarded. Returns a warning for each file that could not be written.
#[must_use]
pub fn maelstrom_files(archive: &Archive) -> Vec<String> {
    let mut renderers: Vec<Renderer> = vec![("results.edn", maelstrom::write_results)];
    if !archive.report.run.records_discarded {
        renderers.push(("history.edn", maelstrom::write_history));
    }
    render(&renderers, archive)
}

fn write_report(archive: &Archive) -> io::Result<()> {
    let options = HtmlOptions {
        journal_bytes: MAX_JOURNAL_BYTES,
        ..HtmlOptions::default()
    };
    let report = html::render(archive, &options);
    regular_file::replace(&archive.directory.join(REPORT), report.html)
}

fn render(renderers: &[Renderer], archive: &Archive) -> Vec<String> {
    let mut failures = Vec::new();
    for (name, write) in renderers {
        // A renderer that panics can leave only its own file incomplete.
        let reason = match catch_unwind(AssertUnwindSafe(|| write(archive))) {
            Ok(Ok(())) => continue,
            Ok(Err(error)) => error.to_string(),
            Err(panic) => format!(
                "internal error: {}",
                swelkie_protocol::text::panic_message(&*panic)
            ),
        };
        failures.push(format!("failed to generate {name}: {reason}"));
    }
    failures
}

#[cfg(test)]
mod tests {
    use swelkie_store::archive::RunState;

    use super::*;

    #[test]
    fn failed_renderer_does_not_stop_the_others() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let archive = Archive {
            directory: directory.path().to_owned(),
            report: crate::summary::tests::valid(),
            state: RunState::Valid,
        };
        let renderers: &[Renderer] = &[
            ("a.html", |_| Err(io::Error::other("the disk is full"))),
            ("b.html", |_| panic!("no such color")),
            ("c.html", |archive| {
                std::fs::write(archive.directory.join("c.html"), "")
            }),
        ];
        assert_eq!(
            render(renderers, &archive),
            [
                "failed to generate a.html: the disk is full",
                "failed to generate b.html: internal error: no such color"
            ]
        );
        assert!(archive.directory.join("c.html").exists());
    }
}
