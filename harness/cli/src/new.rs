//! `swelkie new`: creates a project from a template.
//!
//! The templates are in `nodes/templates/`, which this crate reaches through a symlink. A manifest
//! is named `Cargo.toml.in` there, because `cargo package` skips a directory with a `Cargo.toml`.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};
use itertools::Itertools as _;
use swelkie::{ExitStatus, Harness};
use swelkie_drivers::traced;
use swelkie_report::shell::quote;

use super::arguments::default_store;
use super::error::{bail_usage, usage_error};
use super::{print, terminal};

/// The text at the end of `swelkie new --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie new my-node
  swelkie new my-node --language go
  swelkie new my-cluster --server
  swelkie new my-strategy --strategy";

const GITIGNORE: &str = ".gitignore";

/// The directory of this crate within a clone of the repository.
const CRATE_IN_CLONE: &str = "harness/cli";

/// The runtime of both Python nodes and adapters.
const PYTHON_RUNTIME: &str = include_str!("../templates/python/runtime.py");

/// The arguments of `swelkie new`.
#[derive(Args, Debug)]
pub(crate) struct NewArguments {
    /// The directory of the project; existing files are never overwritten
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Write the node in this language
    #[arg(long, default_value = "python")]
    language: Language,
    /// Create a project that tests an existing server, with a start script and a client adapter in
    /// Python
    #[arg(long, conflicts_with_all = ["language", "strategy", "source"])]
    server: bool,
    /// Create a Rust crate for your own gossip strategy; the crate's program has all of Swelkie's
    /// commands
    #[arg(long, conflicts_with = "language")]
    strategy: bool,
    /// With --strategy, get Swelkie from this clone or Git URL [default: the clone that this
    /// program was built from, or crates.io if that clone is missing]
    #[arg(
        long,
        value_name = "PATH|URL",
        requires = "strategy",
        conflicts_with = "language"
    )]
    source: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Language {
    Python,
    Go,
    Rust,
}

/// The files of a new project, and how to try it.
struct Project {
    files: Vec<ProjectFile>,
    /// The pattern of the files that building or running the node creates, for `.gitignore`.
    build_products: &'static str,
    /// The file with a node that solves the first Gossip Glomers challenge, if the project has one.
    node_file: Option<&'static str>,
    /// `true` if handlers run in parallel, and the compiler does not prevent data races.
    needs_mutex: bool,
    /// Shell commands to run in the project's directory.
    next_commands: Vec<String>,
}

struct ProjectFile {
    /// The path within the project.
    path: &'static str,
    contents: String,
    /// The permissions, before the umask applies.
    mode: u32,
}

impl ProjectFile {
    fn new(path: &'static str, contents: impl Into<String>) -> ProjectFile {
        ProjectFile {
            path,
            contents: contents.into(),
            mode: 0o666,
        }
    }

    fn executable(self) -> ProjectFile {
        ProjectFile {
            mode: 0o777,
            ..self
        }
    }
}

/// Returns the command that runs the first challenge, in simulation where that is possible.
fn challenge_command(swelkie: &str) -> String {
    if traced::is_available() {
        format!("{swelkie} suite glomers/1 --sim")
    } else {
        format!("{swelkie} suite glomers/1")
    }
}

fn python_project(swelkie: &str) -> Project {
    Project {
        files: vec![
            ProjectFile::new("node.py", include_str!("../templates/python/node.py")).executable(),
            ProjectFile::new("runtime.py", PYTHON_RUNTIME),
            ProjectFile::new("suite.toml", include_str!("../templates/python/suite.toml")),
        ],
        build_products: "__pycache__/",
        node_file: Some("node.py"),
        needs_mutex: false,
        next_commands: vec![challenge_command(swelkie)],
    }
}

fn server_project(swelkie: &str) -> Project {
    Project {
        files: vec![
            ProjectFile::new("server.sh", include_str!("../templates/server/server.sh"))
                .executable(),
            ProjectFile::new("adapter.py", include_str!("../templates/server/adapter.py"))
                .executable(),
            ProjectFile::new("runtime.py", PYTHON_RUNTIME),
            ProjectFile::new(
                "example_server.py",
                include_str!("../templates/server/example_server.py"),
            ),
            ProjectFile::new("suite.toml", include_str!("../templates/server/suite.toml")),
        ],
        build_products: "__pycache__/",
        node_file: None,
        needs_mutex: false,
        // Servers run only in simulation, so the suite itself sets `sim`.
        next_commands: vec![format!("{swelkie} suite suite.toml")],
    }
}

fn go_project(swelkie: &str) -> Project {
    Project {
        files: vec![
            ProjectFile::new("main.go", include_str!("../templates/go/main.go")),
            ProjectFile::new("runtime.go", include_str!("../templates/go/runtime.go")),
            ProjectFile::new("go.mod", include_str!("../templates/go/go.mod")),
            ProjectFile::new("suite.toml", include_str!("../templates/go/suite.toml")),
        ],
        build_products: "/node",
        node_file: Some("main.go"),
        needs_mutex: true,
        next_commands: vec!["go build -race".into(), challenge_command(swelkie)],
    }
}

fn rust_project(swelkie: &str) -> Project {
    Project {
        files: vec![
            ProjectFile::new("src/main.rs", include_str!("../templates/rust/src/main.rs")),
            ProjectFile::new(
                "src/runtime.rs",
                include_str!("../templates/rust/src/runtime.rs"),
            ),
            ProjectFile::new(
                "Cargo.toml",
                include_str!("../templates/rust/Cargo.toml.in"),
            ),
            ProjectFile::new("suite.toml", include_str!("../templates/rust/suite.toml")),
        ],
        build_products: "/target/",
        node_file: Some("src/main.rs"),
        needs_mutex: false,
        // The suite names the binary's path, so override any target directory that the user has set.
        next_commands: vec![
            "cargo build --target-dir target".into(),
            challenge_command(swelkie),
        ],
    }
}

/// Returns a crate that registers a strategy. `source` is the value of `--source`.
fn strategy_project(source: Option<&str>) -> Result<Project> {
    let manifest = include_str!("../templates/strategy/Cargo.toml.in");
    let dependency = match source {
        Some(source) => given_dependency(source)?,
        None => default_dependency(Path::new(env!("CARGO_MANIFEST_DIR"))),
    };
    let manifest = manifest.replace("SOURCE", &dependency);
    Ok(Project {
        files: vec![
            ProjectFile::new(
                "src/main.rs",
                include_str!("../templates/strategy/src/main.rs"),
            ),
            ProjectFile::new("Cargo.toml", manifest),
            ProjectFile::new(
                "compare.toml",
                include_str!("../templates/strategy/compare.toml"),
            ),
        ],
        build_products: "/target/",
        node_file: None,
        needs_mutex: false,
        next_commands: vec!["cargo run -- lab compare.toml".into()],
    })
}

/// Returns the `git` or `path` key with which a manifest depends on this crate in `source`, a Git URL
/// or the root of a clone.
fn given_dependency(source: &str) -> Result<String> {
    if source.contains("://") {
        return Ok(format!("git = {}", toml_string(source)));
    }

    let directory = std::path::absolute(Path::new(source).join(CRATE_IN_CLONE))?;
    if !directory.join("Cargo.toml").is_file() {
        bail_usage!(
            "cannot find the source of Swelkie: {} has no Cargo.toml\n\
             help: pass --source with the root of a clone, or with an https:// or ssh:// Git URL",
            quote(&directory)
        );
    }
    Ok(path_dependency(&directory))
}

/// Returns the `path` or `version` key with which a manifest depends on this crate, which was
/// compiled in the directory `built_in`.
fn default_dependency(built_in: &Path) -> String {
    // Depend on the clone from which this program was built, if it still exists. Otherwise depend
    // on the published version. That is the case for a Python wheel, which was built on another
    // machine, and for `cargo install` from crates.io, which builds in a cache that Cargo may
    // clean.
    if built_in.ends_with(CRATE_IN_CLONE) && built_in.join("Cargo.toml").is_file() {
        path_dependency(built_in)
    } else {
        format!("version = {}", toml_string(env!("CARGO_PKG_VERSION")))
    }
}

fn path_dependency(directory: &Path) -> String {
    format!("path = {}", toml_string(&directory.to_string_lossy()))
}

/// Quotes `text` for TOML, which has the same escapes as JSON.
fn toml_string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Writes the project, and prints the command that tries it.
pub(crate) fn run(arguments: &NewArguments, harness: &Harness) -> Result<ExitStatus> {
    // Make a path such as `target/debug/swelkie` absolute, because the command starts with `cd`.
    let swelkie = if harness.program.as_encoded_bytes().contains(&b'/') {
        quote(std::path::absolute(&harness.program)?)
    } else {
        harness.program_name()
    };

    let directory = &arguments.directory;
    let mut project = match arguments.language {
        _ if arguments.strategy => strategy_project(arguments.source.as_deref())?,
        _ if arguments.server => server_project(&swelkie),
        Language::Python => python_project(&swelkie),
        Language::Go => go_project(&swelkie),
        Language::Rust => rust_project(&swelkie),
    };

    // Check all files first, so that a refusal leaves no partial project.
    refuse_to_overwrite(directory, &project)?;

    // Keep an existing `.gitignore` instead of refusing, because a new repository often has one.
    let store = format!("/{}/", default_store());
    if directory.join(GITIGNORE).symlink_metadata().is_ok() {
        terminal::note(&format!(
            "keeping your {GITIGNORE}, which should list {store} and {}",
            project.build_products
        ));
    } else {
        let patterns = format!("{store}\n{}\n", project.build_products);
        project.files.push(ProjectFile::new(GITIGNORE, patterns));
    }

    for file in &project.files {
        let path = directory.join(file.path);
        create_file(&path, file)
            .with_context(|| format!("cannot create {}", quote(&path)))
            .map_err(usage_error)?;
    }

    print(&instructions(directory, &project))?;
    Ok(ExitStatus::Success)
}

fn refuse_to_overwrite(directory: &Path, project: &Project) -> Result<()> {
    // Unlike `exists`, `symlink_metadata` also finds a dangling symlink.
    let existing: Vec<PathBuf> = project
        .files
        .iter()
        .map(|file| directory.join(file.path))
        .filter(|path| path.symlink_metadata().is_ok())
        .collect();
    if !existing.is_empty() {
        bail_usage!(
            "refusing to overwrite {}\nhelp: choose another directory",
            existing.iter().map(quote).join(", ")
        );
    }
    Ok(())
}

fn create_file(path: &Path, file: &ProjectFile) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(file.mode)
        .open(path)?
        .write_all(file.contents.as_bytes())
}

fn instructions(directory: &Path, project: &Project) -> String {
    let files = project.files.iter().map(|file| file.path).join(", ");
    let commands = project.next_commands.join(" && ");
    let directory = quote(directory);
    let challenges = match project.node_file {
        Some(file) => format!(
            "\n{file} solves the first Gossip Glomers challenge. For glomers/3a to glomers/3e, add \
             the\nhandlers that `swelkie list workloads broadcast` describes."
        ),
        None => String::new(),
    };
    let races = if project.needs_mutex {
        "\nWith -race, tests can find a missing mutex, but are slower. On Linux, it needs a C compiler.\n"
    } else {
        " "
    };
    format!(
        "Created {files} in {directory}.{challenges}{races}Next, run:\n\n  cd {directory} && {commands}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strategy_depends_on_the_release_unless_the_clone_is_here() {
        let root = tempfile::tempdir().unwrap();
        let in_clone = root.path().join("swelkie/harness/cli");
        let in_cache = root.path().join("registry/src/swelkie-cli-0.1.0");
        let release = concat!("version = \"", env!("CARGO_PKG_VERSION"), "\"");
        assert_eq!(default_dependency(&in_clone), release);

        for directory in [&in_clone, &in_cache] {
            fs::create_dir_all(directory).unwrap();
            fs::write(directory.join("Cargo.toml"), "").unwrap();
        }
        assert_eq!(
            default_dependency(&in_clone),
            format!("path = \"{}\"", in_clone.display())
        );
        assert_eq!(default_dependency(&in_cache), release);
    }
}
