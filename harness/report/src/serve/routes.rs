//! The routes and their handlers. URL paths mirror the paths in the store.
//!
//! Handlers read files with blocking calls, so they must not run on the thread of the runtime.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use hyper::{Uri, header};
use swelkie_protocol::units::{Unit, parse_duration};
use swelkie_store::archive::{self, Archive, StoredRun, Window};

use super::path::{StorePath, parameter};
use super::response::{
    self, HTML, HttpError, RAW_FILE_POLICY, REPORT_POLICY, Response, SAVED_PAGE_POLICY, set_header,
    stream_file,
};
use super::saved::{self, SavedPage};
use super::{files, pages};
use crate::html::{self, HtmlOptions};
use crate::listing::RunRow;
use crate::render::REPORT;
use crate::show::{self, Terminal};
use crate::summary::Detail;

const RUNS_PER_PAGE: usize = 100;

/// The imaginary terminal for which the progress of an unfinished run is formatted.
const PROGRESS_TERMINAL: Terminal = Terminal {
    width: 120,
    color: false,
    ascii: false,
};

/// Returns the response to a `GET` request, without access control.
pub(super) fn get(store: &Store, uri: &Uri) -> Result<Response, HttpError> {
    match uri.path() {
        "/" => list_runs(store, uri),
        "/serve.css" => Ok(response::text("text/css", crate::page::STYLE)),
        "/serve.js" => Ok(response::text("text/javascript", pages::SCRIPT)),
        encoded => {
            let StorePath(path) = StorePath::parse(encoded).ok_or(HttpError::NotFound)?;
            match &path[..] {
                [] | [_] => Err(HttpError::NotFound),
                [_workload, _run] => show_run(store, &path),
                [_workload, _run, file] if file == REPORT => show_report(store, &path, uri),
                [_workload, _run, ..] => download_file(store, &path),
            }
        }
    }
}

/// The runs that one page of the list shows.
struct PageOfRuns {
    runs: Vec<RunRow>,
    /// The number of stored runs that precede the next page, or `None` if this page is the last.
    next_skip: Option<usize>,
}

/// The state that all handlers share.
pub(super) struct Store {
    directory: PathBuf,
    /// A lock that is held while a run's journal is loaded, which can take a lot of memory.
    loading: Mutex<()>,
}

impl Store {
    pub(super) fn new(directory: PathBuf) -> Store {
        Store {
            directory,
            loading: Mutex::default(),
        }
    }

    /// Opens a run, after checking that its directory, results, history and journal are not
    /// symlinks.
    fn open_run(&self, run: &[OsString]) -> Result<StoredRun, HttpError> {
        let segments: Option<Vec<&str>> = run.iter().map(|segment| segment.to_str()).collect();
        let name = segments.ok_or(HttpError::NotFound)?.join("/");

        self.open_file(run, "results.json")
            .map_err(|_| HttpError::NotFound)?;
        for optional in ["history.jsonl", "messages.jsonl"] {
            if let Err(error) = self.open_file(run, optional)
                && error.kind() != io::ErrorKind::NotFound
            {
                return Err(HttpError::NotFound);
            }
        }
        Ok(StoredRun::open(&self.directory, &name))
    }

    fn open_file(&self, run: &[OsString], name: &str) -> io::Result<File> {
        files::open(&self.directory, &[run, &[name.into()]].concat())
    }

    fn lock_for_loading(&self) -> MutexGuard<'_, ()> {
        self.loading.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the output of `swelkie show` for an unfinished run.
    fn progress(&self, archive: &Archive) -> String {
        let _guard = self.lock_for_loading();
        show::run(archive, &PROGRESS_TERMINAL, Detail::Abridged)
    }

    /// Renders one page of the list of runs, newest first.
    fn list_page(&self, verdict: Option<&str>, skip: usize, now: SystemTime) -> io::Result<String> {
        let page = self.find_runs(verdict, skip, now)?;

        let is_start_page = skip == 0 && verdict.is_none();
        let saved_pages = if is_start_page {
            saved::list(&self.directory)?
        } else {
            Vec::new()
        };

        Ok(pages::index(&pages::Index {
            saved_pages: &saved_pages,
            store: &self.directory.to_string_lossy(),
            runs: &page.runs,
            verdict,
            next: page.next_skip,
        }))
    }

    /// Returns one page of the runs with this `verdict`, or of all runs if it is `None`. The search
    /// starts after the `skip` newest runs, whatever their verdicts.
    fn find_runs(
        &self,
        verdict: Option<&str>,
        skip: usize,
        now: SystemTime,
    ) -> io::Result<PageOfRuns> {
        let names = archive::names(&self.directory)?;

        let mut runs = Vec::new();
        let mut next_skip = None;
        for (index, name) in names.iter().enumerate().skip(skip) {
            let run = RunRow::new(&StoredRun::open(&self.directory, name), now);
            if verdict.is_some_and(|verdict| verdict != run.verdict.name()) {
                continue;
            }
            if runs.len() == RUNS_PER_PAGE {
                next_skip = Some(index);
                break;
            }
            runs.push(run);
        }
        Ok(PageOfRuns { runs, next_skip })
    }

    /// Returns the response for `path` if it names the page of a suite, hunt or experiment.
    fn saved_page_response(&self, path: &[OsString]) -> Option<io::Result<Response>> {
        let (name, directory) = path.split_last()?;
        let page = SavedPage::open(&self.directory, directory).ok()?;
        if name != page.entry.kind.file_name() {
            return None;
        }

        let file = files::open(&self.directory, path).ok()?;
        Some(stream_file(file, HTML, SAVED_PAGE_POLICY))
    }
}

#[expect(clippy::disallowed_methods, reason = "shows the age of each run")]
fn list_runs(store: &Store, uri: &Uri) -> Result<Response, HttpError> {
    let verdict = parameter(uri, "verdict");
    let verdict = match verdict.as_str() {
        "" => None,
        name => Some(name),
    };
    let skip = parameter(uri, "skip").parse().unwrap_or(0);

    let page = store.list_page(verdict, skip, SystemTime::now())?;
    Ok(response::text(HTML, page))
}

#[expect(clippy::disallowed_methods, reason = "shows the age of the run")]
fn show_run(store: &Store, path: &[OsString]) -> Result<Response, HttpError> {
    if let Ok(page) = SavedPage::open(&store.directory, path) {
        let files = files::list(&store.directory, path)?;
        return Ok(response::text(HTML, pages::saved_page_files(&page, &files)));
    }

    let run = store.open_run(path)?;
    let files = files::list(&store.directory, path)?;
    let progress = match &run.archive {
        Ok(archive) if !archive.report.is_finished() => Some(store.progress(archive)),
        _ => None,
    };

    let row = RunRow::new(&run, SystemTime::now());
    let page = pages::run(&row, progress.as_deref(), &files);
    Ok(response::text(HTML, page))
}

/// Returns the part of a run to report on, or `None` for the whole run.
fn requested_window(uri: &Uri) -> Result<Option<Window>, HttpError> {
    let from = parse_time("from", &parameter(uri, "from"))?;
    let to = parse_time("to", &parameter(uri, "to"))?;
    if from.is_none() && to.is_none() {
        return Ok(None);
    }

    let window = Window {
        from: from.unwrap_or(0),
        to: to.unwrap_or(u64::MAX),
        ..HtmlOptions::default().window
    };
    if window.from >= window.to {
        return Err(HttpError::EmptyWindow);
    }
    Ok(Some(window))
}

/// Parses the time in a query parameter. A bare number means seconds.
fn parse_time(parameter: &'static str, text: &str) -> Result<Option<u64>, HttpError> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    let time = parse_duration(text.trim(), Some(Unit::Seconds))
        .map_err(|error| HttpError::InvalidTime { parameter, error })?;
    Ok(Some(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)))
}

/// Sends the stored report. Renders a report if none is stored or a window is requested.
fn show_report(store: &Store, path: &[OsString], uri: &Uri) -> Result<Response, HttpError> {
    // The path may name the saved page of a suite, hunt or experiment instead of a run's report.
    if let Some(response) = store.saved_page_response(path) {
        return Ok(response?);
    }

    // The last segment is `report.html`.
    let (_, run) = path.split_last().ok_or(HttpError::NotFound)?;
    let archive = store
        .open_run(run)?
        .archive
        .map_err(HttpError::UnreadableRun)?;

    let mut options = HtmlOptions::default();
    if let Some(window) = requested_window(uri)? {
        options.window = window;
    } else if let Ok(file) = store.open_file(run, REPORT) {
        let response = stream_file(file, HTML, REPORT_POLICY)?;
        return Ok(response);
    }

    let _guard = store.lock_for_loading();
    let mut response = response::text(HTML, html::render(&archive, &options).html);
    set_header(
        &mut response,
        header::CONTENT_SECURITY_POLICY,
        REPORT_POLICY,
    );
    Ok(response)
}

/// Sends a file: a saved page as HTML, an SVG as a sandboxed image, and anything else as plain text.
fn download_file(store: &Store, path: &[OsString]) -> Result<Response, HttpError> {
    if let Some(response) = store.saved_page_response(path) {
        return Ok(response?);
    }

    let file = files::open(&store.directory, path).map_err(|_| HttpError::NotFound)?;
    let content_type = match path.last() {
        Some(name) if name.as_encoded_bytes().ends_with(b".svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    Ok(stream_file(file, content_type, RAW_FILE_POLICY)?)
}
