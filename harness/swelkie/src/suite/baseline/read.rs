//! Reads a baseline from a saved file, from the `--json` output of a command or from stored results.

use std::io;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::IgnoredAny;
use swelkie_report::summary::safe;
use swelkie_spec::{Faults, InputFile, RunSpec, TopologyChoice};
use swelkie_store::archive::{self, Archive};
use swelkie_store::paths::relative_to_current_dir;
use swelkie_store::regular_file;
use swelkie_store::report::{ParseError, Report};

use super::{Baseline, EarlierTest, REMAKE, RunFigures};
use crate::portable::portable_here;
use crate::stored::stored_spec;
use crate::suite::json::VERSION;

/// The name of the baseline in the directory of a stored suite.
pub(super) const SUITE_FILE: &str = "baseline.json";

/// The largest figure that a baseline may have. A sum of counts could overflow beyond it.
const MAX_FIGURE: f64 = 1e11;

/// An error from [`Baseline::read`].
#[derive(Debug, thiserror::Error)]
#[error("cannot use {} as a baseline: {reason}", safe(&.path.to_string_lossy()))]
pub struct ReadBaselineError {
    path: PathBuf,
    reason: Reason,
}

const EXPECTED: &str =
    "help: pass a file that --save-baseline wrote, or the directory of a run or a suite";

#[derive(Debug, thiserror::Error)]
enum Reason {
    #[error(
        "{0}\nhelp: to make a first baseline, pass --save-baseline FILE in place of --baseline"
    )]
    Io(#[from] io::Error),
    #[error(
        "the file is empty\n\
         help: the shell empties the file after `>` before Swelkie starts; {REMAKE}"
    )]
    Empty,
    #[error("{}\n{EXPECTED}", safe(&.0.to_string()))]
    Json(#[from] serde_json::Error),
    #[error("it has no results of tests\n{EXPECTED}")]
    NoResults,
    #[error(
        "it has neither the results.json of a run nor the {SUITE_FILE} of a suite\n\
         help: check the path; if an older Swelkie has stored this suite, {REMAKE}"
    )]
    OtherDirectory,
    #[error("{}", safe(&.0.to_string()))]
    Report(#[from] ParseError),
    #[error(transparent)]
    Archive(#[from] archive::Error),
    #[error("unsupported format version {0}, expected version {VERSION}")]
    Version(u32),
    #[error(
        "it does not record the options of its tests\n\
         help: an older Swelkie or another command has written it; {REMAKE}"
    )]
    NoOptions,
    #[error("an older Swelkie has written it, which measured differently\nhelp: {REMAKE}")]
    OldRun,
    #[error("it does not contain the fault schedule or topology of its run\nhelp: {REMAKE}")]
    NoInputs,
    #[error("it has a figure that no run can have measured")]
    Implausible,
    #[error(
        "that result did not meet the limits that refer to its own baseline\n\
         help: pass the earlier baseline again; to accept the change, {REMAKE}"
    )]
    MissedLimit,
    #[error("none of its runs has finished\nhelp: {REMAKE}")]
    Unfinished,
}

/// The fields that tell the results of a suite from those of a run.
#[derive(Deserialize)]
struct Outline {
    version: Option<u32>,
    spec: Option<IgnoredAny>,
    tests: Option<Vec<Outline>>,
}

impl Baseline {
    /// Reads a file that `--save-baseline` or `--json` has written, or the directory of a stored run or suite.
    ///
    /// # Errors
    /// Returns an error if `path` is none of these, has no completed run, or has not met the
    /// limits that refer to its own baseline.
    pub fn read(path: &Path) -> Result<Baseline, ReadBaselineError> {
        read(path).map_err(|reason| ReadBaselineError {
            path: path.to_owned(),
            reason,
        })
    }
}

fn read(path: &Path) -> Result<Baseline, Reason> {
    let mut baseline = if !path.is_dir() {
        parse(InputFile::new(path).text()?)?
    } else if path.join(SUITE_FILE).exists() {
        parse(&regular_file::read_to_string(&path.join(SUITE_FILE))?)?
    } else if path.join("results.json").exists() {
        let run = Archive::open(path)?;
        from_report(&run.report, stored_spec(&run))?
    } else {
        return Err(Reason::OtherDirectory);
    };

    // A check that has failed would otherwise pass when it is repeated with `store/latest`.
    if baseline
        .changes
        .as_ref()
        .is_some_and(|changes| !changes.meets_limits())
    {
        return Err(Reason::MissedLimit);
    }

    // A link such as `store/latest` will soon point elsewhere, so name its target.
    let source = if path.is_dir() && path.is_symlink() {
        path.canonicalize()?
    } else {
        path.to_owned()
    };
    baseline.source = relative_to_current_dir(&source).display().to_string();

    for test in &mut baseline.tests {
        test.runs.retain(|run| run.validity.is_some());
        test.runs.sort_by_key(|run| (run.seed, run.repetition));
        for run in &mut test.runs {
            run.remove_outdated();
        }
    }
    let runs = || baseline.tests.iter().flat_map(|test| &test.runs);
    if runs().next().is_none() {
        return Err(Reason::Unfinished);
    }
    let mut figures = runs().flat_map(|run| run.figures.0.values());
    if figures.any(|figure| figure.as_f64().abs() > MAX_FIGURE) {
        return Err(Reason::Implausible);
    }
    Ok(baseline)
}

fn parse(json: &str) -> Result<Baseline, Reason> {
    if json.trim().is_empty() {
        return Err(Reason::Empty);
    }

    let outline: Outline = serde_json::from_str(json)?;
    match (outline.version, outline.tests) {
        (Some(VERSION), Some(tests)) if tests.iter().all(|test| test.spec.is_some()) => {
            Ok(serde_json::from_str(json)?)
        }
        (Some(VERSION), Some(_)) => Err(Reason::NoOptions),
        (Some(version), Some(_)) => Err(Reason::Version(version)),
        (Some(_), None) if outline.spec.is_some() => {
            let report = Report::from_json(json.as_bytes())?;
            from_report(&report, report.spec.clone())
        }
        _ => Err(Reason::NoResults),
    }
}

/// Returns the baseline of a single run. `spec` is that of `report`, with paths that are valid here.
fn from_report(report: &Report, mut spec: RunSpec) -> Result<Baseline, Reason> {
    if !report.is_finished() || report.exit_status.is_interrupted() {
        return Err(Reason::Unfinished);
    }

    // Release 0.1.0 defined the stable latency differently. Its reports have the same versions
    // as those of the release after it, so only this field tells the two apart.
    if report.run.started_subsec_ns.is_none() {
        return Err(Reason::OldRun);
    }

    if let Some(contents) = &report.run.input_files {
        spec = contents.or(&spec);
    }
    // A stored run names its own copies of the input files. Any other run names the user's files,
    // which may have changed since.
    let names_originals = spec.no_store() && names_input_files(&spec);
    let spec = portable_here(&spec);
    if names_originals || names_input_files(&spec) {
        return Err(Reason::NoInputs);
    }

    let test = EarlierTest {
        name: spec.workload().to_owned(),
        id: None,
        spec,
        runs: vec![RunFigures::of_report(report)],
    };
    Ok(Baseline {
        version: VERSION,
        partial: false,
        tests: vec![test],
        changes: report.baseline.clone(),
        source: String::new(),
    })
}

fn names_input_files(spec: &RunSpec) -> bool {
    matches!(spec.faults, Some(Faults::File(_)))
        || matches!(spec.topology, Some(TopologyChoice::File(_)))
}

/// Adds the contents of the input files to the `report` of a run that has just finished, so that
/// its JSON is enough for a baseline. Returns `false` if the run has no such files.
pub fn embed_input_files(report: &mut Report) -> bool {
    if !names_input_files(&report.spec) {
        return false;
    }
    let spec = portable_here(&report.spec);
    report.run.input_files = Some(Box::new(RunSpec {
        faults: spec.faults,
        topology: spec.topology,
        ..RunSpec::default()
    }));
    true
}
