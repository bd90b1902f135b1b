//! From a request to an answer. Paths are those of the store, and nothing is written.
//!
//! ```text
//!   /                          the runs                     ?verdict=&skip=
//!   /<workload>/<name>         a run: report, files, and how far it is
//!   /<workload>/<name>/<path>  a file of it, as it is
//!   …/report.html              its report, or one of a part ?from=&to=
//! ```
//!
//! What reads files runs on threads that may block.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use hyper::StatusCode;
use percent_encoding::percent_decode_str;
use swelkie_protocol::units::{Unit, parse_duration};
use swelkie_report::listing::RunRow;
use swelkie_report::page::{self, PageOptions};
use swelkie_report::show::{self, Screen};
use swelkie_store::archive::{self, StoredRun, Window};

use super::answer::{Answer, HTML, Problem, ResponseBody, TEXT, answer, shown};
use super::files::{self, ServedFiles};
use super::{guard, pages};

/// So many runs are on a page.
const RUNS: usize = 100;

/// What is asked for.
#[derive(Debug)]
pub struct RequestTarget {
    /// The pieces of the path, decoded.
    path: Vec<OsString>,
    query: Vec<(String, String)>,
}

impl RequestTarget {
    /// Takes a request apart. A path is decoded once, piece by piece; what could lead anywhere
    /// else than down (`..`, an empty piece, slashes and NUL written as `%2f` and `%00`) is no
    /// path at all.
    pub fn parse(path: &str, query: Option<&str>) -> Option<RequestTarget> {
        let path = path.strip_prefix('/')?;
        let path = path.strip_suffix('/').unwrap_or(path);
        let pieces = path.split('/').filter(|_| !path.is_empty());
        let query = form_urlencoded::parse(query.unwrap_or_default().as_bytes());
        Some(RequestTarget {
            path: pieces.map(decode).collect::<Option<_>>()?,
            query: query.into_owned().collect(),
        })
    }

    /// A value of the query; an empty one is none, as forms send what nobody filled in.
    pub fn value(&self, name: &str) -> Option<&str> {
        let value = self.query.iter().find(|pair| pair.0 == name)?.1.trim();
        (!value.is_empty()).then_some(value)
    }

    /// A moment of the run: `1.5` and `1.5s` are a second and a half.
    fn moment(&self, name: &str) -> Result<Option<u64>, Problem> {
        let parse = |text| match parse_duration(text, Some(Unit::Seconds)) {
            Ok(span) => Ok(u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)),
            Err(error) => Err(Problem(StatusCode::BAD_REQUEST, format!("{name}: {error}"))),
        };
        self.value(name).map(parse).transpose()
    }
}

/// A piece of a path; none if it could be anything but the name of a file.
fn decode(piece: &str) -> Option<OsString> {
    let bytes: Vec<u8> = percent_decode_str(piece).collect();
    let odd = |&byte: &u8| byte < 0x20 || matches!(byte, b'/' | b'\\' | 0x7f);
    let is_name = !matches!(&*bytes, b"" | b"." | b"..") && !bytes.iter().any(odd);
    is_name.then(|| OsString::from_vec(bytes))
}

/// Answers about a store.
#[derive(Debug)]
pub struct Handler {
    store: PathBuf,
    /// Reading a long run takes memory: one at a time.
    reading: Mutex<()>,
}

impl Handler {
    /// The store need not exist yet.
    pub fn new(store: PathBuf) -> Handler {
        Handler {
            store,
            reading: Mutex::default(),
        }
    }

    /// Answers, reading files.
    pub fn answer(&self, target: &RequestTarget) -> Result<Answer, Problem> {
        let asset = |kind, text: &'static str| {
            Ok(answer(
                StatusCode::OK,
                kind,
                guard::OWN_PAGE,
                ResponseBody::text(text),
            ))
        };
        match &*target.path {
            [] => self.runs(target),
            [name] if name == "serve.css" => asset("text/css; charset=utf-8", pages::STYLE),
            [name] if name == "serve.js" => asset("text/javascript; charset=utf-8", pages::SCRIPT),
            [_] => Err(Problem::absent()),
            [_, _] => self.run(&target.path),
            [workload, name, file] if file == "report.html" => {
                self.report(&[workload.clone(), name.clone()], target)
            }
            path => self.file(path),
        }
    }

    #[expect(clippy::disallowed_methods, reason = "says how long runs have taken")]
    fn runs(&self, target: &RequestTarget) -> Result<Answer, Problem> {
        let (verdict, skip) = (target.value("verdict"), target.value("skip"));
        let skip = skip.and_then(|skip| skip.parse().ok()).unwrap_or(0);
        let (names, now) = (archive::names(&self.store)?, SystemTime::now());
        let older = names.iter().enumerate().skip(skip);
        let runs = older.map(|(index, name)| {
            let run = RunRow::of(&StoredRun::open(&self.store, name), now);
            (index, run)
        });
        let mut wanted =
            runs.filter(|(_, run)| verdict.is_none_or(|name| name == run.verdict.name()));
        let runs: Vec<RunRow> = wanted.by_ref().take(RUNS).map(|(_, run)| run).collect();
        Ok(shown(pages::runs(&pages::Runs {
            store: &self.store.to_string_lossy(),
            runs: &runs,
            verdict,
            next: wanted.next().map(|(index, _)| index),
        })))
    }

    /// A run that is really there. No link leads to it, nor out of it from what is read by name.
    fn open(&self, run: &[OsString]) -> Result<StoredRun, Problem> {
        let name = run.iter().map(|piece| piece.to_str());
        let name = name
            .collect::<Option<Vec<&str>>>()
            .ok_or_else(Problem::absent)?;
        for (file, may_miss) in [
            ("results.json", false),
            ("history.jsonl", true),
            ("messages.jsonl", true),
        ] {
            match files::open(&self.store, &[run, &[file.into()]].concat()) {
                Err(error) if !(may_miss && error.kind() == io::ErrorKind::NotFound) => {
                    return Err(Problem::absent());
                }
                _ => {}
            }
        }
        Ok(StoredRun::open(&self.store, &name.join("/")))
    }

    #[expect(clippy::disallowed_methods, reason = "says how long a run has taken")]
    fn run(&self, run: &[OsString]) -> Result<Answer, Problem> {
        let entry = self.open(run)?;
        let files: ServedFiles = files::list(&self.store, run)?;
        let unfinished = entry
            .archive
            .as_ref()
            .ok()
            .filter(|archive| !archive.report.is_over());
        let so_far = unfinished.map(|archive| {
            let _turn = self.reading.lock().unwrap_or_else(PoisonError::into_inner);
            let screen = Screen {
                width: 120,
                color: false,
                ascii: false,
            };
            show::run(archive, &screen, false)
        });
        let run = RunRow::of(&entry, SystemTime::now());
        Ok(shown(pages::run(&run, so_far.as_deref(), &files)))
    }

    /// The report as the run left it; where there is none, or a part of the run is asked for,
    /// it is drawn now.
    fn report(&self, run: &[OsString], target: &RequestTarget) -> Result<Answer, Problem> {
        let entry = self.open(run)?;
        let archive = entry
            .archive
            .map_err(|error| Problem(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
        let (from, to) = (target.moment("from")?, target.moment("to")?);
        if from.is_none()
            && to.is_none()
            && let Ok(file) = files::open(&self.store, &[run, &["report.html".into()]].concat())
        {
            return Ok(answer(
                StatusCode::OK,
                HTML,
                guard::REPORT,
                ResponseBody::file(file)?,
            ));
        }
        let mut options = PageOptions::default();
        options.window = Window {
            from: from.unwrap_or(0),
            to: to.unwrap_or(u64::MAX),
            ..options.window
        };
        if options.window.from >= options.window.to {
            let text = "from is not before to: there is nothing between them";
            return Err(Problem(StatusCode::BAD_REQUEST, text.to_owned()));
        }
        let _turn = self.reading.lock().unwrap_or_else(PoisonError::into_inner);
        let page = page::page(&archive, &options).html;
        Ok(answer(
            StatusCode::OK,
            HTML,
            guard::REPORT,
            ResponseBody::text(page),
        ))
    }

    /// A file as it is: text, or a picture in an origin of its own and without scripts.
    fn file(&self, path: &[OsString]) -> Result<Answer, Problem> {
        let file = files::open(&self.store, path).map_err(|_| Problem::absent())?;
        let is_picture = path
            .last()
            .is_some_and(|name| name.as_encoded_bytes().ends_with(b".svg"));
        let kind = if is_picture { "image/svg+xml" } else { TEXT };
        Ok(answer(
            StatusCode::OK,
            kind,
            guard::RAW_FILE,
            ResponseBody::file(file)?,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leads_up_or_out() {
        for path in [
            "/../etc/passwd",
            "/a/b/../../x",
            "/a/b/%2e%2e/x",
            "/a/b/.%2E/x",
            "/a/b/%2fetc/passwd",
            "/a/b/..%2f..%2fx",
            "/a/b/..%5cx",
            "/a/b/..\\x",
            "/a/b//etc/passwd",
            "/a/b/x%00.log",
            "/a/b/x%0d%0ay: z",
            "/./b/",
            "/a/../",
            "//b/",
            "",
            "x",
        ] {
            assert!(RequestTarget::parse(path, None).is_none(), "{path}");
        }
    }

    #[test]
    fn what_is_encoded_twice_is_the_name_of_a_file_and_nothing_else() {
        let target = RequestTarget::parse("/a/b/%252e%252e", None).expect("a path");
        assert_eq!(target.path, ["a", "b", "%2e%2e"]);
        assert_eq!(
            RequestTarget::parse("/", None).expect("a path").path.len(),
            0
        );
    }
}
