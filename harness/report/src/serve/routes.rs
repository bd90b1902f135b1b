//! The routes and their handlers. URL paths mirror the paths in the store.
//!
//! Handlers read files with blocking calls, so they must not run on the thread of the runtime.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Cursor};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use hyper::Uri;
use swelkie_protocol::units::{Unit, parse_duration};
use swelkie_store::archive::{Archive, StoredRun, Window};

use super::index::{self, Query};
use super::path::{StorePath, parameter};
use super::response::{
    self, HTML, HttpError, RAW_FILE_POLICY, REPORT_POLICY, Response, SAVED_PAGE_POLICY,
    stream_file, stream_page, stream_stored_page,
};
use super::saved::SavedPage;
use super::{files, pages};
use crate::html::{self, HtmlOptions};
use crate::listing::RunRow;
use crate::render::REPORT;
use crate::show::{self, Terminal};
use crate::summary::Detail;

/// The imaginary terminal for which the progress of an unfinished run is formatted.
const PROGRESS_TERMINAL: Terminal = Terminal {
    width: 120,
    color: false,
    ascii: false,
};

/// Returns the style sheet or the script of the server's pages, if `uri` names one of them.
pub(super) fn asset(uri: &Uri) -> Option<Response> {
    match uri.path() {
        "/serve.css" => Some(response::text("text/css", crate::page::STYLE)),
        "/serve.js" => Some(response::text("text/javascript", pages::SCRIPT)),
        _ => None,
    }
}

/// Returns the response to a `GET` request, without access control.
pub(super) fn get(store: &Store, uri: &Uri) -> Result<Response, HttpError> {
    match uri.path() {
        "/" => list_runs(store, uri),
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

    /// Returns the response for `path` if it names the page of a suite, hunt or experiment.
    fn saved_page_response(&self, path: &[OsString]) -> Option<io::Result<Response>> {
        let (name, directory) = path.split_last()?;
        let page = SavedPage::open(&self.directory, directory).ok()?;
        if name != page.entry.kind.file_name() {
            return None;
        }

        let file = files::open(&self.directory, path).ok()?;
        Some(stream_stored_page(file, SAVED_PAGE_POLICY))
    }
}

#[expect(clippy::disallowed_methods, reason = "shows the age of each run")]
fn list_runs(store: &Store, uri: &Uri) -> Result<Response, HttpError> {
    let page = index::render(&store.directory, Query::parse(uri), SystemTime::now())?;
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
        return Ok(stream_stored_page(file, REPORT_POLICY)?);
    }

    let _guard = store.lock_for_loading();
    let report = html::render(&archive, &options).html;
    let length = report.len() as u64;
    Ok(stream_page(Cursor::new(report), length, REPORT_POLICY))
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
