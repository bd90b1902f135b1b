//! A temporary directory that stands for a user's project, in which tests run commands.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use super::{binary, printed_arguments, quote, split_words, swelkie, text, write_script};

pub(crate) struct Project {
    directory: tempfile::TempDir,
}

impl Project {
    pub(crate) fn new() -> Project {
        Project {
            directory: swelkie_testing::resolved_temp_dir(),
        }
    }

    pub(crate) fn root(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.root().join(name)
    }

    #[track_caller]
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect(name)
    }

    pub(crate) fn write(&self, name: &str, contents: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, contents).unwrap();
    }

    /// Writes an executable shell script.
    pub(crate) fn write_script(&self, name: &str, commands: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        write_script(&path, commands);
    }

    /// Writes a program that runs a `builtin` node.
    pub(crate) fn write_node(&self, name: &str, builtin: &str) {
        let swelkie = quote(binary());
        self.write_script(name, &format!("exec {swelkie} node {builtin}"));
    }

    /// Runs `swelkie` with `arguments`, which are split as a shell does.
    pub(crate) fn run(&self, arguments: &str) -> Finished {
        self.run_words(&split_words(arguments))
    }

    fn run_words(&self, arguments: &[String]) -> Finished {
        let output = swelkie(self.root(), arguments);
        Finished {
            status: output.status.code().expect("swelkie died from a signal"),
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
        }
    }

    /// Runs a `command` that Swelkie printed, which starts with the program.
    pub(crate) fn run_printed(&self, command: &str) -> Finished {
        self.run_words(&printed_arguments(command))
    }
}

/// The result of a command. It is displayed as all of its output.
pub(crate) struct Finished {
    pub status: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Finished {
    /// Returns the text of the first line of stdout that has this label.
    #[track_caller]
    pub(crate) fn fact(&self, label: &str) -> &str {
        match self
            .stdout
            .lines()
            .find_map(|line| line.strip_prefix(label))
        {
            Some(text) => text.trim(),
            None => panic!("no `{label}` in {self}"),
        }
    }

    #[track_caller]
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self}"))
    }
}

impl fmt::Display for Finished {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "status {}\n{}{}", self.status, self.stdout, self.stderr)
    }
}
