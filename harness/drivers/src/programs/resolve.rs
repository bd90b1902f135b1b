//! Finds a node's executable, and explains why it cannot be executed.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::Access;
use swelkie_protocol::text::encoding::marked_encoding;

/// The first bytes of a 64-bit executable for macOS.
const MACH_O_MAGIC: &[u8] = b"\xcf\xfa\xed\xfe";

/// The reason why a program cannot be found or executed.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The name is the empty string.
    #[error("the program name is empty")]
    EmptyName,
    /// Nothing exists at the path.
    #[error("{name} does not exist (relative to {directory})")]
    NotFound {
        /// The name as given.
        name: PathBuf,
        /// The directory against which the name was resolved.
        directory: PathBuf,
    },
    /// The path names a directory.
    #[error("{0} is a directory, expected a program")]
    Directory(PathBuf),
    /// The path names a device, FIFO or socket.
    #[error("{0} is not a regular file, expected a program")]
    NotRegularFile(PathBuf),
    /// The name was not found, but it looks like a program followed by arguments.
    #[error("{lookup}; pass arguments after `--`: --bin {program} -- {arguments}")]
    ContainsArguments {
        /// The error from looking up the entire name.
        lookup: Box<ProgramError>,
        /// The part before the first space.
        program: String,
        /// The part after the first space.
        arguments: String,
    },
    /// A bare name was found neither in the caller's directory nor in `PATH`.
    #[error("{0}, and no such program was found in PATH")]
    NotInPath(Box<ProgramError>),
    /// The file lacks execute permission.
    #[error("{0} is not executable; run `chmod +x {0}`")]
    NotExecutable(PathBuf),
    /// The file is source code in a compiled language.
    #[error("{0} is source code; compile it, and pass the program that the compiler writes")]
    SourceCode(PathBuf),
    /// The file is empty.
    #[error("{0} is an empty file, expected a program")]
    EmptyFile(PathBuf),
    /// The file is binary, and is not in the executable format of this system.
    #[error(
        "{0} is neither an executable for this operating system nor a script; build it for this \
         system, or start it from a script"
    )]
    UnknownFormat(PathBuf),
    /// The file has no shebang line, and is in a language other than the shell's.
    #[error(
        "{0} does not say which interpreter runs it; its first line must be a shebang line such \
         as #!/usr/bin/env {1}"
    )]
    MissingShebang(PathBuf, &'static str),
    /// The file has no shebang line, and may be a shell script. The kernel cannot execute it, but
    /// the caller can pass it to `/bin/sh`.
    #[error(
        "{0} does not say which interpreter runs it; its first line must be a shebang line such as #!/bin/sh"
    )]
    NeedsShell(PathBuf),
    /// The file is a macOS executable, and this system is not macOS.
    #[error(
        "{0} is built for macOS, expected a program for Linux; the guide's page \"Using a Mac\" \
         explains how to build one"
    )]
    BuiltForMacos(PathBuf),
    /// The shebang line ends with a carriage return.
    #[error(
        "{0} has Windows line endings (CRLF), so its shebang line names an interpreter that \
         does not exist; run `perl -pi -e 's/\\r$//' {0}`"
    )]
    CrlfShebang(PathBuf),
    /// The script starts with a byte order mark, so the kernel finds no shebang line.
    #[error("{0} starts with a byte order mark ({1}), expected #!; save it as UTF-8 without BOM")]
    ByteOrderMark(PathBuf, &'static str),
    /// The interpreter named by the shebang line does not exist.
    #[error("{script} starts with #!{interpreter}, but that interpreter does not exist")]
    MissingInterpreter {
        /// The path of the script.
        script: PathBuf,
        /// The path of the interpreter.
        interpreter: PathBuf,
    },
    /// The file cannot be accessed.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
}

/// Resolves `name` to the absolute path of a program that the kernel can execute.
///
/// `name` is first resolved relative to `caller_dir`. A name without a slash is then searched for
/// in `path`, the value of the `PATH` environment variable.
///
/// # Errors
/// Returns an error if the program does not exist, is not a regular file, is not executable, or has
/// a format that the kernel cannot execute.
pub fn resolve_program(
    name: &OsStr,
    caller_dir: &Path,
    path: Option<&OsStr>,
) -> Result<PathBuf, ProgramError> {
    let found = find(name, caller_dir, path)?;
    if is_source_code(&found) {
        return Err(ProgramError::SourceCode(found));
    }
    if !is_executable(&found) {
        return Err(ProgramError::NotExecutable(found));
    }
    check_format(&found)?;
    Ok(found)
}

/// Returns `true` if `file` is in a compiled language, and cannot run as a script.
fn is_source_code(file: &Path) -> bool {
    const EXTENSIONS: [&str; 12] = [
        "c", "cc", "cpp", "cs", "go", "hs", "java", "kt", "rs", "scala", "swift", "zig",
    ];

    let extension = file.extension().and_then(OsStr::to_str);
    if !extension.is_some_and(|extension| EXTENSIONS.contains(&extension)) {
        return false;
    }
    let Ok(text) = fs::read_to_string(file) else {
        return false;
    };

    // In Rust, `#![` starts an attribute. Go allows no shebang line, so its scripts start with a
    // comment that is also a shell command, such as `//usr/bin/env go run "$0"; exit`.
    let line = text.lines().next().unwrap_or_default();
    let has_shebang = line.starts_with("#!") && !line.starts_with("#![");
    let runs_itself = line.contains("$0") || line.contains("${0");
    !has_shebang && !runs_itself
}

/// Resolves `name` like [`resolve_program`], but does not require the file to be executable. Use
/// this for a program that is passed to a [wrapper](super::NodeCommand::wrap) such as `java -jar`
/// or `python3`.
///
/// # Errors
/// Returns an error if the program does not exist or is not a regular file.
pub fn resolve_wrapped(
    name: &OsStr,
    caller_dir: &Path,
    path: Option<&OsStr>,
) -> Result<PathBuf, ProgramError> {
    find(name, caller_dir, path)
}

/// Makes a node's argument absolute if it names a file relative to `caller_dir`, because nodes run
/// in a different working directory.
///
/// An argument without `.` or `/`, such as `run`, is left unchanged, since it may be a subcommand.
#[must_use]
pub fn resolve_argument(argument: &OsStr, caller_dir: &Path) -> OsString {
    let file = caller_dir.join(argument);
    let looks_like_path = argument.as_bytes().iter().any(|byte| b"./".contains(byte));
    if looks_like_path
        && file.is_file()
        && let Ok(absolute) = std::path::absolute(file)
    {
        return absolute.into_os_string();
    }
    argument.to_owned()
}

/// Returns the shim of a version manager, such as pyenv, through which the program `name` starts,
/// if there is one. The shim is either the program itself, or the interpreter that its line
/// `#!/usr/bin/env …` finds in `search_path`.
#[must_use]
pub fn find_shim(name: &Path, search_path: Option<&OsStr>) -> Option<PathBuf> {
    let mut program = find(name.as_os_str(), Path::new("."), search_path).ok()?;
    // The managers pyenv, rbenv, nodenv, asdf and mise all use this name for the directory.
    let is_shim = |path: &Path| {
        path.parent()
            .is_some_and(|parent| parent.ends_with("shims"))
    };

    if !is_shim(&program) {
        let mut start = [0; 256];
        let length = fs::File::open(&program).ok()?.read(&mut start).ok()?;
        let start = String::from_utf8_lossy(&start[..length]);
        let mut words = start.lines().next()?.strip_prefix("#!")?.split_whitespace();
        let interpreter = words.find(|word| !word.ends_with("/env") && !word.starts_with('-'))?;
        program = find(interpreter.as_ref(), Path::new("/"), search_path).ok()?;
    }
    is_shim(&program).then_some(program)
}

/// Returns the absolute path of the regular file `name`, from `caller_dir` or else from the
/// directories in `search_path`.
fn find(
    name: &OsStr,
    caller_dir: &Path,
    search_path: Option<&OsStr>,
) -> Result<PathBuf, ProgramError> {
    if name.is_empty() {
        return Err(ProgramError::EmptyName);
    }

    // The error of the local lookup is kept, to be reported if the program is not found below.
    let local = caller_dir.join(name);
    let local_error = match local.metadata() {
        Ok(metadata) if metadata.is_file() => return absolute(&local),
        Ok(metadata) if metadata.is_dir() => ProgramError::Directory(name.into()),
        Ok(_) => ProgramError::NotRegularFile(name.into()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => ProgramError::NotFound {
            name: name.into(),
            directory: caller_dir.to_owned(),
        },
        Err(error) => ProgramError::Io(local, error),
    };

    // `--bin "python3 node.py"` is a common mistake.
    if let Some((program, arguments)) = name.to_str().and_then(|name| name.split_once(' '))
        && find(program.as_ref(), caller_dir, search_path).is_ok()
    {
        return Err(ProgramError::ContainsArguments {
            lookup: Box::new(local_error),
            program: program.to_owned(),
            arguments: arguments.to_owned(),
        });
    }

    // As in a shell, only a bare name is looked up in `PATH`.
    if name.as_bytes().contains(&b'/') {
        return Err(local_error);
    }
    let found = std::env::split_paths(search_path.unwrap_or_default())
        .map(|directory| caller_dir.join(directory).join(name))
        .find(|file| file.is_file() && is_executable(file));
    match found {
        Some(file) => absolute(&file),
        None => Err(ProgramError::NotInPath(Box::new(local_error))),
    }
}

fn absolute(file: &Path) -> Result<PathBuf, ProgramError> {
    std::path::absolute(file).map_err(|error| ProgramError::Io(file.to_owned(), error))
}

fn is_executable(file: &Path) -> bool {
    rustix::fs::access(file, Access::EXEC_OK).is_ok()
}

/// Checks that `execve` can load the file, based on its first bytes.
fn check_format(file: &Path) -> Result<(), ProgramError> {
    /// Enough bytes to get past the comments at the top of a script.
    const HEADER_LEN: u64 = 4096;

    // A file can be executable without being readable. Its format then cannot be checked.
    let Ok(opened) = fs::File::open(file) else {
        return Ok(());
    };
    let mut header = Vec::new();
    opened
        .take(HEADER_LEN)
        .read_to_end(&mut header)
        .map_err(|error| ProgramError::Io(file.to_owned(), error))?;

    if header.is_empty() {
        Err(ProgramError::EmptyFile(file.to_owned()))
    } else if let Some(rest) = header.strip_prefix(b"#!") {
        check_shebang(file, rest)
    } else if let Some(encoding) = marked_encoding(&header) {
        Err(ProgramError::ByteOrderMark(file.to_owned(), encoding))
    } else if is_native_executable(&header) {
        Ok(())
    } else if header.starts_with(MACH_O_MAGIC) {
        Err(ProgramError::BuiltForMacos(file.to_owned()))
    } else if starts_with_text(&header) {
        match guess_interpreter(file, &String::from_utf8_lossy(&header)) {
            Some(interpreter) => Err(ProgramError::MissingShebang(file.to_owned(), interpreter)),
            None => Err(ProgramError::NeedsShell(file.to_owned())),
        }
    } else if has_binfmt_misc_formats() {
        Ok(())
    } else {
        Err(ProgramError::UnknownFormat(file.to_owned()))
    }
}

/// Returns `true` if the first line has no NUL byte, which is how shells recognize a script. The
/// rest may be binary, such as a jar that follows its launcher.
fn starts_with_text(header: &[u8]) -> bool {
    let mut first_line = header.iter().take_while(|&&byte| byte != b'\n');
    first_line.all(|&byte| byte != 0)
}

/// Returns the interpreter of a script without a shebang line, if its name or its first statement
/// shows that it is not a shell script. A shell would only print confusing errors about such a file.
fn guess_interpreter(file: &Path, text: &str) -> Option<&'static str> {
    const JAVASCRIPT: [&str; 9] = [
        "const ",
        "var ",
        "require(",
        "import {",
        "import *",
        "\"use strict",
        "'use strict",
        "// ",
        "/*",
    ];
    const PYTHON: [&str; 7] = [
        "import ", "from ", "def ", "class ", "print(", "\"\"\"", "'''",
    ];

    match file.extension().and_then(OsStr::to_str) {
        Some("py") => return Some("python3"),
        Some("js" | "mjs" | "cjs" | "ts" | "mts" | "cts") => return Some("node"),
        Some("rb") => return Some("ruby"),
        Some("pl") => return Some("perl"),
        _ => {}
    }

    let statement = text
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with('#'))?;
    let starts_with_any = |starts: &[&str]| starts.iter().any(|start| statement.starts_with(start));

    // Both languages have `import`, but only JavaScript quotes the name of the module.
    let imports_quoted_name = statement.starts_with("import ") && statement.contains(['"', '\'']);
    if starts_with_any(&JAVASCRIPT) || imports_quoted_name || statement.contains("= require(") {
        Some("node")
    } else if starts_with_any(&PYTHON) {
        Some("python3")
    } else {
        None
    }
}

/// Checks the interpreter of a script. `rest` is the start of the script after `#!`.
fn check_shebang(file: &Path, rest: &[u8]) -> Result<(), ProgramError> {
    let line = rest.split(|&byte| byte == b'\n').next().unwrap_or_default();
    if line.ends_with(b"\r") {
        return Err(ProgramError::CrlfShebang(file.to_owned()));
    }

    let mut words = line.split(|byte| b" \t".contains(byte));
    let first_word = words.find(|word| !word.is_empty()).unwrap_or_default();
    let interpreter = Path::new(OsStr::from_bytes(first_word));
    if interpreter.is_absolute() && !interpreter.exists() {
        return Err(ProgramError::MissingInterpreter {
            script: file.to_owned(),
            interpreter: interpreter.to_owned(),
        });
    }
    Ok(())
}

/// Returns `true` if `file` is a native executable, as opposed to a script.
#[must_use]
pub fn is_compiled(file: &Path) -> bool {
    let mut magic = [0; 4];
    let read = fs::File::open(file).and_then(|mut file| file.read_exact(&mut magic));
    read.is_ok() && is_native_executable(&magic)
}

/// Returns `true` if `header` starts with the magic number of this system's executables.
fn is_native_executable(header: &[u8]) -> bool {
    let magic_numbers: &[&[u8]] = if cfg!(target_vendor = "apple") {
        // 64-bit Mach-O, and universal binaries with 32-bit or 64-bit offsets.
        &[MACH_O_MAGIC, b"\xca\xfe\xba\xbe", b"\xca\xfe\xba\xbf"]
    } else {
        &[b"\x7fELF"]
    };
    magic_numbers.iter().any(|magic| header.starts_with(magic))
}

/// Returns `true` if `binfmt_misc` has any executable formats registered, such as Java or Wine.
fn has_binfmt_misc_formats() -> bool {
    let Ok(entries) = fs::read_dir("/proc/sys/fs/binfmt_misc") else {
        return false;
    };
    let mut names = entries.flatten().map(|entry| entry.file_name());
    names.any(|name| name != "register" && name != "status")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn write_file(dir: &Path, name: &str, text: &[u8], mode: u32) {
        let path = dir.join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn source_code_needs_a_compiler_unless_it_is_a_script() {
        let dir = tempfile::tempdir().unwrap();
        write_file(dir.path(), "echo.rs", b"#![allow(unused)]\n", 0o755);
        write_file(dir.path(), "main.go", b"package main\n", 0o644);
        write_file(
            dir.path(),
            "main.rs",
            b"#!/usr/bin/env rust-script\n",
            0o644,
        );

        let error = |name: &str| resolve_program(name.as_ref(), dir.path(), None).unwrap_err();
        assert!(matches!(error("echo.rs"), ProgramError::SourceCode(_)));
        assert!(matches!(error("main.go"), ProgramError::SourceCode(_)));
        assert!(matches!(error("main.rs"), ProgramError::NotExecutable(_)));

        for own_path in ["$0", "${0}"] {
            let script = format!("//usr/bin/env go run {own_path}; exit\n");
            write_file(dir.path(), "script.go", script.as_bytes(), 0o644);
            assert!(matches!(error("script.go"), ProgramError::NotExecutable(_)));
        }
    }

    #[test]
    fn shim_is_found_through_the_shebang_line() {
        let dir = tempfile::tempdir().unwrap();
        let [shims, real] = ["shims", "real"].map(|name| dir.path().join(name));
        for directory in [&shims, &real] {
            fs::create_dir(directory).unwrap();
            write_file(directory, "python9", b"#!/bin/sh\n", 0o755);
        }
        write_file(dir.path(), "node", b"#!/usr/bin/env -S python9 -u\n", 0o755);

        let node = dir.path().join("node");
        let expected = Some(shims.join("python9"));
        assert_eq!(find_shim(&node, Some(shims.as_ref())), expected);
        assert_eq!(
            find_shim("python9".as_ref(), Some(shims.as_ref())),
            expected
        );
        assert_eq!(find_shim(&node, Some(real.as_ref())), None);
    }

    /// Resolves `name` in a directory that contains one file of each kind. Returns a relative path.
    fn resolve(name: &str) -> Result<String, ProgramError> {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        fs::create_dir(root.join("bin")).unwrap();
        fs::create_dir(root.join("folder")).unwrap();
        write_file(root, "good", b"#!/bin/sh\n", 0o755);
        write_file(root, "both", b"#!/bin/sh\n", 0o755);
        write_file(&root.join("bin"), "both", b"#!/bin/sh\n", 0o755);
        write_file(&root.join("bin"), "far", b"#! /usr/bin/env sh\n", 0o755);
        write_file(&root.join("bin"), "folder", b"#!/bin/sh\n", 0o755);
        write_file(root, "plain", b"#!/bin/sh\n", 0o644);
        write_file(root, "empty", b"", 0o755);
        write_file(root, "foreign", b"MZ\x90\0\x03\n", 0o755);
        write_file(root, "windows", b"#!/usr/bin/env python3\r\n", 0o755);
        write_file(root, "lost", b"#!/opt/no/such/python\n", 0o755);
        let path = root.join("bin").into_os_string();
        let found = resolve_program(name.as_ref(), root, Some(&path))?;
        Ok(found.strip_prefix(root).unwrap().display().to_string())
    }

    #[test]
    fn prefers_caller_directory_over_path() {
        assert_eq!(resolve("good").unwrap(), "good");
        assert_eq!(resolve("./good").unwrap(), "good");
        assert_eq!(resolve("both").unwrap(), "both");
        assert_eq!(resolve("far").unwrap(), "bin/far");
        assert_eq!(resolve("folder").unwrap(), "bin/folder");
        assert!(resolve("./far").is_err());
    }

    #[test]
    fn accepts_native_executables() {
        check_format(&std::env::current_exe().unwrap()).unwrap();
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn recognizes_macos_executables() {
        let dir = tempfile::tempdir().unwrap();
        write_file(dir.path(), "node", MACH_O_MAGIC, 0o755);

        let result = check_format(&dir.path().join("node"));
        assert!(matches!(result, Err(ProgramError::BuiltForMacos(_))));
    }

    #[test]
    fn only_a_shell_script_may_lack_the_shebang_line() {
        let dir = tempfile::tempdir().unwrap();
        for (name, text, expected) in [
            ("launcher", "# A comment.\nexec java -jar node.jar\n", "sh"),
            (
                "app.jar",
                ":; exec java -jar \"$0\"\r\nPK\x03\x04\0\0",
                "sh",
            ),
            ("heredoc", "exec python3 - <<END\nimport sys\nEND\n", "sh"),
            ("node.py", "x = 1\n", "python3"),
            ("node.js", "x = 1\n", "node"),
            ("node.ts", "type Id = string;\n", "node"),
            ("late", "\n#!/usr/bin/env python3\nimport sys\n", "python3"),
            ("module", "import fs from 'fs';\n", "node"),
            ("common", "let fs = require('fs');\n", "node"),
        ] {
            write_file(dir.path(), name, text.as_bytes(), 0o755);
            let interpreter = match check_format(&dir.path().join(name)) {
                Err(ProgramError::NeedsShell(_)) => "sh",
                Err(ProgramError::MissingShebang(_, interpreter)) => interpreter,
                other => panic!("{name}: {other:?}"),
            };
            assert_eq!(interpreter, expected, "{name}");
        }
    }

    #[test]
    fn byte_order_mark_is_named() {
        let dir = tempfile::tempdir().unwrap();
        for text in [&b"\xef\xbb\xbf#!/bin/sh\n"[..], b"\xff\xfe#\0!\0"] {
            write_file(dir.path(), "node", text, 0o755);
            let result = check_format(&dir.path().join("node"));
            assert!(matches!(result, Err(ProgramError::ByteOrderMark(..))));
        }
    }

    #[test]
    fn rejects_programs_that_cannot_be_executed() {
        use ProgramError::{
            ContainsArguments, CrlfShebang, Directory, EmptyFile, EmptyName, MissingInterpreter,
            NotExecutable, NotFound, NotInPath, NotRegularFile, UnknownFormat,
        };

        let error = |name| resolve(name).unwrap_err();
        assert!(matches!(error("nope"), NotInPath(lookup) if matches!(*lookup, NotFound { .. })));
        assert!(matches!(error("./nope"), NotFound { .. }));
        assert!(matches!(error("./folder"), Directory(_)));
        assert!(matches!(error("/dev/null"), NotRegularFile(_)));
        assert!(matches!(
            error("./good -v all"),
            ContainsArguments { program, arguments, .. }
                if program == "./good" && arguments == "-v all"
        ));
        assert!(matches!(error(""), EmptyName));
        assert!(matches!(error("plain"), NotExecutable(_)));
        assert!(matches!(error("empty"), EmptyFile(_)));
        assert!(matches!(
            error("lost"),
            MissingInterpreter { interpreter, .. } if interpreter == Path::new("/opt/no/such/python")
        ));
        assert!(matches!(error("windows"), CrlfShebang(_)));

        // With `binfmt_misc`, the kernel may know any format.
        let is_rejected = matches!(resolve("foreign"), Err(UnknownFormat(_)));
        assert_eq!(is_rejected, !has_binfmt_misc_formats());
    }
}
