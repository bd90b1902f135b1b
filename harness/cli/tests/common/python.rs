//! Makes `python3` the interpreter of an empty virtual environment, in every test.
//!
//! The tests start thousands of Python nodes. A version manager's shim and the start-up hooks of
//! installed packages can take several times as long as the interpreter itself.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;
use std::process::Command;
use std::{env, fs, iter};

ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        let environments = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pythons");
        let path = env::var_os("PATH").unwrap_or_default();
        // The supervisor and live built-in nodes are copies of this program, and inherit its PATH.
        if env::split_paths(&path).any(|directory| directory.starts_with(&environments)) {
            return;
        }

        // Without Python, the tests that need it fail, and the others can still pass.
        let Some(name) = interpreter_name() else {
            return;
        };
        let environment = environments.join(name);
        let bin = environment.join("bin");
        if !bin.join("python3").exists() {
            if environment.exists() {
                // The link through which the environment reached the interpreter has been removed.
                let _ = fs::remove_dir_all(&environment);
            }
            let _ = fs::create_dir_all(&environments);
            create(&environment);
        }
        let path = env::join_paths(iter::once(bin).chain(env::split_paths(&path)));
        // SAFETY: before `main`, no other thread can read the environment.
        unsafe { env::set_var("PATH", path.expect("the target directory has a colon")) };
    }
}

/// Returns a name for the interpreter that `python3` starts, or `None` if it does not start. A user
/// who switches to another interpreter thereby gets another environment.
fn interpreter_name() -> Option<String> {
    // Ask the interpreter for its path, because `python3` may be a version manager's shim.
    let script = "import os, sys; print(os.path.realpath(sys.executable), sys.version)";
    let output = Command::new("python3").args(["-c", script]).output().ok()?;
    if !output.status.success() {
        return None;
    }

    let mut hasher = DefaultHasher::new();
    output.stdout.hash(&mut hasher);
    Some(format!("{:016x}", hasher.finish()))
}

/// Creates a virtual environment. If that fails, the tests use whichever `python3` is on the PATH.
fn create(environment: &Path) {
    // Several test processes may start at once, so none may see a partial environment.
    let Ok(staging) = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    let output = Command::new("python3")
        .args(["-m", "venv", "--without-pip"])
        .arg(staging.path())
        .output();

    if output.is_ok_and(|output| output.status.success()) {
        let _ = fs::rename(staging.path(), environment);
    }
}

/// The README asks for Python 3.9, but CI has a newer one, which would accept a `match` statement.
#[test]
fn test_nodes_have_the_syntax_of_python_3_9() {
    let script = "\
import ast, pathlib, sys
for path in pathlib.Path(sys.argv[1]).rglob('*.py'):
    ast.parse(path.read_bytes(), str(path), feature_version=(3, 9))";
    let output = Command::new("python3")
        .args(["-c", script])
        .arg(super::nodes_directory())
        .output()
        .expect("failed to start python3");
    assert!(output.status.success(), "{}", super::text(&output.stderr));
}
