//! Finds the environment variables that a simulated program would read, but does not inherit.
//!
//! A program reads its environment without a system call, so a simulation cannot observe which
//! variables it asks for. This module looks instead for variables that are set, and whose names
//! occur in the program's files. The answer depends on the user's shell, so it is never stored with
//! the results of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs::File;
use std::io::{Read as _, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use elf::ElfStream;
use elf::abi::{SHF_ALLOC, SHF_EXECINSTR, SHT_PROGBITS};
use elf::endian::AnyEndian;
use memchr::memmem;
use swelkie_spec::RunSpec;

use crate::environment::{is_inherited, is_listed};
use crate::harness::Harness;
use crate::host::named_files;
use crate::plan::user_commands;

/// The length of the shortest name that is searched for. Shorter names occur in programs by chance.
const MIN_NAME_LENGTH: usize = 4;

/// The maximum number of bytes to search in a file, or in a section of an executable. The limit is
/// needed because an argument may name a large data file.
const MAX_SEARCHED_BYTES: u64 = 16 << 20;

/// The variables that are never reported. Shells, desktops, CI systems and toolchains set them, or
/// every runtime mentions them, so the user is unlikely to have set them for a node. A `*` stands
/// for any text.
const AMBIENT: [&str; 6] = [
    "SHELL SHELLOPTS SHLVL OLDPWD BASH* ZSH_* PROMPT* HISTFILE HISTSIZE HOST HOSTNAME HOSTTYPE \
     MACHTYPE OSTYPE NAME USERNAME MAIL EDITOR VISUAL PAGER LESS MANPATH INFOPATH TMPDIR TEMP",
    "TERM TERM_* TERMINFO* COLORTERM COLUMNS LINES *_COLOR CLICOLOR* LS_COLORS TMUX* DISPLAY \
     WAYLAND_* BROWSER XDG_* DBUS_* SSH_* SUDO_* WSL* container",
    "*_PROXY *_proxy SSL_* NIX_SSL_* OPENSSL_* *_CA_BUNDLE *_CA_CERTS",
    "GITHUB_* GITLAB_* RUNNER_* CI_* JENKINS_* SWELKIE_*",
    "CARGO CARGO_* RUSTC* RUSTUP_* RUST_RECURSION_COUNT GOBIN GOPROXY GOOS GOARCH CGO_*",
    "PYTHON* PYENV_* PIP_* UV_* CONDA_* VIRTUAL_ENV_* NODE_VERSION NVM_* npm_* DOTNET_*",
];

/// Texts that occur in every Rust program and in every Go program, respectively. These languages
/// pack their strings: they store them end to end, with no separator.
const PACKED_STRING_MARKERS: [&str; 2] = ["RUST_BACKTRACE", "Go buildinf:"];

/// The variables that the runtimes of Rust and Go read. These names are erased from packed strings
/// before the search, so that `GODEBUG` does not count as a mention of `DEBUG`.
const RUNTIME_NAMES: [&str; 4] = [
    "RUST_BACKTRACE",
    "RUST_LIB_BACKTRACE",
    "GODEBUG",
    "GOTRACEBACK",
];

/// The length from which a name may match anywhere in a sequence of capitals among packed strings.
/// A shorter name must be at the start or the end of the sequence.
const MIN_INNER_NAME_LENGTH: usize = 6;

/// Returns the names of the variables of this process that the programs of `specs` mention, but
/// will not get because they are simulated. The names are sorted.
///
/// Searches each program and the files that its arguments name, but not what those import or start.
/// Ignores programs that cannot be found or read.
pub fn dropped_variables<'a>(
    specs: impl IntoIterator<Item = &'a RunSpec>,
    harness: &Harness,
) -> Vec<String> {
    let candidates: Vec<String> = env::vars_os()
        .filter_map(|(name, _)| name.into_string().ok())
        .filter(|name| is_candidate(name))
        .collect();
    if candidates.is_empty() {
        return Vec::new();
    }

    // The nodes and tests usually share one program, which is searched only once.
    let mut mentions: BTreeMap<PathBuf, BTreeSet<&str>> = BTreeMap::new();
    let mut dropped = BTreeSet::new();
    for spec in specs.into_iter().filter(|spec| spec.sim()) {
        for command in user_commands(spec, harness) {
            let is_passed = |name: &str| command.env.iter().any(|(passed, _)| passed == name);
            for path in named_files(&command) {
                let names = mentions
                    .entry(path.to_owned())
                    .or_insert_with(|| mentioned(&read_text(path), &candidates));
                dropped.extend(names.iter().copied().filter(|name| !is_passed(name)));
            }
        }
    }
    dropped.into_iter().map(str::to_owned).collect()
}

/// Returns `true` if the user may have set the variable for a node, and a simulation drops it.
fn is_candidate(name: &str) -> bool {
    name.len() >= MIN_NAME_LENGTH
        && !name.contains(' ')
        && !is_inherited(name)
        && !is_listed(name, &AMBIENT)
}

/// Returns those of `names` that occur in `text` as words.
fn mentioned<'a>(text: &[u8], names: &'a [String]) -> BTreeSet<&'a str> {
    let mut markers = PACKED_STRING_MARKERS.iter();
    let is_packed =
        text.contains(&0) && markers.any(|marker| memmem::find(text, marker.as_bytes()).is_some());

    // Packed strings have no separators, so treat lowercase letters as separators there. Only names
    // in capitals can then be found.
    let is_separator = |byte: &u8| match byte {
        b'A'..=b'Z' | b'0'..=b'9' | b'_' => false,
        b'a'..=b'z' => is_packed,
        _ => true,
    };
    // Extract the words first. Most of an executable is not text, so this leaves much less to
    // search for each name.
    let mut words = vec![b' '];
    for word in text.split(is_separator) {
        if word.len() >= MIN_NAME_LENGTH {
            words.extend_from_slice(word);
            words.push(b' ');
        }
    }

    if is_packed {
        for name in RUNTIME_NAMES {
            let starts: Vec<usize> = memmem::find_iter(&words, name.as_bytes()).collect();
            for start in starts {
                words[start..start + name.len()].fill(b' ');
            }
        }
    }

    let is_mentioned = |name: &&str| {
        memmem::find_iter(&words, name.as_bytes()).any(|start| {
            let neighbors = [words[start - 1], words[start + name.len()]];
            if !is_packed {
                return neighbors == [b' '; 2];
            }
            // The boundaries between packed strings are invisible, so accept a name inside a longer
            // word. Reject it next to an underscore, where a string rarely starts or ends. For
            // example, `BATCH_MSFANOUT` mentions `BATCH_MS` and `FANOUT`, but not `BATCH`.
            !neighbors.contains(&b'_')
                && (name.len() >= MIN_INNER_NAME_LENGTH || neighbors.contains(&b' '))
        })
    };
    names
        .iter()
        .map(String::as_str)
        .filter(is_mentioned)
        .collect()
}

/// Returns the parts of a file that may contain the name of a variable. The result is empty if the
/// file is unreadable.
fn read_text(path: &Path) -> Vec<u8> {
    let Ok(mut file) = File::open(path) else {
        return Vec::new();
    };
    if let Some(data) = data_sections(&file) {
        return data;
    }

    let mut text = Vec::new();
    if file.rewind().is_ok() {
        // After an error, the part that was read is still worth searching.
        let _ = file.take(MAX_SEARCHED_BYTES).read_to_end(&mut text);
    }
    text
}

/// Returns the data of an executable, without its code and debug information, which are much larger
/// and full of other words. Returns `None` unless the file is in ELF and lists its sections.
fn data_sections(file: &File) -> Option<Vec<u8>> {
    let executable = ElfStream::<AnyEndian, _>::open_stream(file).ok()?;

    let mut data = Vec::new();
    for section in executable.section_headers() {
        let is_loaded = section.sh_flags & u64::from(SHF_ALLOC) != 0;
        let is_code = section.sh_flags & u64::from(SHF_EXECINSTR) != 0;
        if section.sh_type == SHT_PROGBITS && is_loaded && !is_code {
            let mut bytes = vec![0; section.sh_size.min(MAX_SEARCHED_BYTES) as usize];
            file.read_exact_at(&mut bytes, section.sh_offset).ok()?;
            data.extend(bytes);
            // Separate the sections, so that no word spans two of them.
            data.push(0);
        }
    }
    (!data.is_empty()).then_some(data)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(text: &str) -> Vec<String> {
        let names = ["BATCH", "BATCH_MS", "STAR", "delay"].map(str::to_owned);
        let found = mentioned(text.as_bytes(), &names);
        found.into_iter().map(str::to_owned).collect()
    }

    #[test]
    fn finds_only_whole_words_in_scripts_and_c_programs() {
        assert_eq!(find("RESTART ${BATCH_MS} $delay"), ["BATCH_MS", "delay"]);
        assert_eq!(find("\0START\0MAX_BATCH_MS\0BATCH\0"), ["BATCH"]);
        assert_eq!(find("RUST_BACKTRACE=1 RESTART=1 STAR=1"), ["STAR"]);
        assert!(find("RUST_BACKTRACE=1 RESTART=1").is_empty());
    }

    #[test]
    fn names_that_runtimes_contain_are_not_mentions() {
        let names = ["DEBUG", "TRACE", "RACE"].map(str::to_owned);
        let runtime = "\0RUST_BACKTRACE\0ACKTRACEH\0GODEBUGGOTRACEBACK\0";
        assert!(mentioned(runtime.as_bytes(), &names).is_empty());
        let own = format!("{runtime}GODEBUGDEBUG\0");
        assert_eq!(Vec::from_iter(mentioned(own.as_bytes(), &names)), ["DEBUG"]);
    }

    #[test]
    fn finds_names_between_the_strings_of_rust_and_go_programs() {
        for marker in PACKED_STRING_MARKERS {
            let text = format!("\0{marker}\0gossipSTARBATCH_MSsrc/main.rsdelayed");
            assert_eq!(find(&text), ["BATCH_MS", "STAR"]);
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn reads_the_strings_of_an_executable_but_not_its_symbols() {
        let text = read_text(&env::current_exe().unwrap());
        let has = |part: &str| memmem::find(&text, part.as_bytes()).is_some();
        assert!(has("a string of this test"));
        // This name of a section is not loaded. It must not be a string of this test either.
        assert!(!has(&".SHSTRTAB".to_lowercase()));
    }

    #[test]
    fn ignores_short_inherited_and_ambient_names() {
        for name in [
            "FOO",
            "PATH",
            "TERM",
            "TMPDIR",
            "https_proxy",
            "SWELKIE_DATA",
        ] {
            assert!(!is_candidate(name), "{name}");
        }
        for name in ["STAR", "DEBUG", "GOSSIP_MS", "NODE_COUNT", "LOG_LEVEL"] {
            assert!(is_candidate(name), "{name}");
        }
    }
}
