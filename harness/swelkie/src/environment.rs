//! The environment variables that simulated programs inherit.
//!
//! Every variable is an input of a simulation, even one that the program never reads: the size of
//! the environment moves the stack and the heap. Simulated programs therefore inherit only the
//! variables that toolchains need. A run records those variables, so that it can be repeated from
//! another shell.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::{OsStr, OsString};

use swelkie_store::report::HostInputs;

/// The names of the inherited variables, by toolchain. A `*` stands for any text. Runs store the
/// values, so no pattern may match a variable that usually holds a secret.
const INHERITED: [&str; 9] = [
    "PATH HOME USER LOGNAME LANG LANGUAGE LC_* LOCALE_ARCHIVE TZ TZDIR XDG_CACHE_HOME \
     XDG_CONFIG_HOME XDG_DATA_HOME",
    "LD_LIBRARY_PATH LD_PRELOAD NIX_LD NIX_LD_LIBRARY_PATH *SAN_OPTIONS LLVM_PROFILE_FILE",
    "PYTHONPATH PYTHONHOME PYTHONUSERBASE PYTHONNOUSERSITE PYTHONUNBUFFERED PYTHONHASHSEED \
     VIRTUAL_ENV CONDA_PREFIX UV_CACHE_DIR UV_PYTHON UV_PYTHON_INSTALL_DIR",
    "CARGO_HOME CARGO_TARGET_DIR RUSTUP_HOME RUSTUP_TOOLCHAIN RUST_BACKTRACE RUST_LOG \
     RUST_MIN_STACK",
    "GOROOT GOPATH GOCACHE GOMODCACHE GOTOOLCHAIN GOCOVERDIR GODEBUG GOGC GOMAXPROCS \
     GOMEMLIMIT GOTRACEBACK",
    "JAVA_HOME CLASSPATH",
    "NODE_PATH DENO_DIR BUN_INSTALL",
    "GEM_HOME GEM_PATH RUBYLIB BUNDLE_GEMFILE BUNDLE_PATH PERL5LIB ERL_LIBS \
     MIX_HOME DOTNET_ROOT JULIA_DEPOT_PATH JULIA_PROJECT R_LIBS* LUA_PATH LUA_CPATH",
    "*ENV_ROOT *ENV_VERSION ASDF_DIR ASDF_DATA_DIR ASDF_*_VERSION MISE_DATA_DIR MISE_CONFIG_DIR \
     MISE_*_VERSION NVM_DIR SDKMAN_DIR VOLTA_HOME",
];

/// The further variables that are inherited. They often hold a secret, such as the password of a
/// proxy, so runs store only their names.
const PRIVATE: [&str; 1] = [
    "JAVA_OPTS JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS NODE_OPTIONS ERL_FLAGS RUBYOPT GOFLAGS RUSTFLAGS",
];

/// The variables that simulated programs inherit, such as `PATH` and `JAVA_HOME`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Environment(BTreeMap<String, OsString>);

impl Environment {
    /// Returns the variables of this process that simulated programs inherit.
    #[must_use]
    pub fn current() -> Environment {
        let variables =
            env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
        Environment(variables.filter(|(name, _)| is_inherited(name)).collect())
    }

    /// Returns the environment that a run has `recorded`.
    ///
    /// If a path in the recorded value of a variable no longer exists, the variable keeps its value
    /// from `self`. The names of the variables that then differ from the record are returned too.
    pub(crate) fn restore(&self, recorded: &HostInputs) -> (Environment, Vec<String>) {
        let mut restored = BTreeMap::new();
        let mut replaced = Vec::new();
        for (name, value) in &recorded.variables {
            if !is_inherited(name) {
                continue;
            }

            // A variable without a recorded value takes its value from this process.
            let current = self.0.get(name);
            let Some(value) = value else {
                restored.extend(current.map(|current| (name.clone(), current.clone())));
                continue;
            };

            let is_usable = current.is_some_and(|current| current == value.as_str())
                || missing_paths(value.as_ref()).all(|path| recorded.missing_paths.contains(&path));
            if is_usable {
                restored.insert(name.clone(), value.into());
            } else {
                restored.extend(current.map(|current| (name.clone(), current.clone())));
                replaced.push(name.clone());
            }
        }
        (Environment(restored), replaced)
    }

    /// Returns the record of this environment, for a run in which `--env` passes on the variables
    /// named `passed`. Only [`HostInputs::variables`] and [`HostInputs::missing_paths`] are set.
    pub(crate) fn record(&self, passed: &BTreeSet<String>) -> HostInputs {
        let mut inputs = HostInputs::default();
        for (name, value) in &self.0 {
            let mut recorded = None;
            if !passed.contains(name) && !is_listed(name, &PRIVATE) {
                recorded = Some(value.to_string_lossy().into_owned());
                inputs.missing_paths.extend(missing_paths(value));
            }
            inputs.variables.insert(name.clone(), recorded);
        }
        inputs
            .variables
            .extend(passed.iter().map(|name| (name.clone(), None)));
        inputs
    }

    pub(crate) fn get(&self, name: &str) -> Option<&OsStr> {
        self.0.get(name).map(OsString::as_os_str)
    }

    pub(crate) fn to_pairs(&self) -> Vec<(OsString, OsString)> {
        self.0
            .iter()
            .map(|(name, value)| (name.into(), value.clone()))
            .collect()
    }
}

fn patterns(lists: &[&'static str]) -> impl Iterator<Item = &'static str> {
    lists.iter().flat_map(|names| names.split_whitespace())
}

pub(crate) fn is_inherited(name: &str) -> bool {
    is_listed(name, &INHERITED) || is_listed(name, &PRIVATE)
}

/// Returns `true` if `name` matches a pattern in `lists`, which have the form of [`INHERITED`].
pub(crate) fn is_listed(name: &str, lists: &[&'static str]) -> bool {
    patterns(lists).any(|pattern| match pattern.split_once('*') {
        Some((prefix, suffix)) => name
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.ends_with(suffix)),
        None => name == pattern,
    })
}

/// Iterates over the absolute paths that do not exist, in a value that may be a list like `PATH`.
fn missing_paths(value: &OsStr) -> impl Iterator<Item = String> {
    env::split_paths(value)
        .filter(|path| path.is_absolute() && !path.exists())
        .map(|path| path.to_string_lossy().into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(variables: &[(&str, &str)]) -> Environment {
        Environment(
            variables
                .iter()
                .map(|&(name, value)| (name.to_owned(), value.into()))
                .collect(),
        )
    }

    #[test]
    fn private_variable_is_recorded_by_name_and_restored_from_the_shell() {
        let recorded = environment(&[("JAVA_OPTS", "/hunter2")]).record(&BTreeSet::new());
        assert_eq!(recorded.variables["JAVA_OPTS"], None);
        assert!(recorded.missing_paths.is_empty());

        let shell = environment(&[("JAVA_OPTS", "-Xmx1g"), ("NODE_OPTIONS", "--inspect")]);
        assert_eq!(
            shell.restore(&recorded).0,
            environment(&[("JAVA_OPTS", "-Xmx1g")])
        );

        // An earlier release has recorded the value.
        let mut earlier = recorded;
        earlier
            .variables
            .insert("JAVA_OPTS".into(), Some("-ea".into()));
        assert_eq!(
            shell.restore(&earlier).0,
            environment(&[("JAVA_OPTS", "-ea")])
        );
    }

    #[test]
    fn inherits_the_variables_of_toolchains_but_not_their_secrets() {
        for name in [
            "PATH",
            "LC_ALL",
            "PYENV_ROOT",
            "RBENV_VERSION",
            "ASDF_NODEJS_VERSION",
        ] {
            assert!(is_inherited(name), "{name}");
        }
        for name in [
            "PWD",
            "SHLVL",
            "CARGO_REGISTRY_TOKEN",
            "MISE_GITHUB_TOKEN",
            "GOPROXY",
            "PATHS",
        ] {
            assert!(!is_inherited(name), "{name}");
        }
    }

    #[test]
    fn restores_a_variable_unless_one_of_its_paths_has_vanished() {
        let directory = tempfile::tempdir().unwrap();
        let toolchain = directory.path().to_str().unwrap().to_owned();
        let original = environment(&[
            ("PATH", "/usr:/never/existed"),
            ("JAVA_HOME", &toolchain),
            ("GOROOT", &toolchain),
        ]);
        let recorded = original.record(&BTreeSet::new());
        let current = environment(&[("PATH", "/"), ("JAVA_HOME", "/usr"), ("LANG", "C")]);
        assert_eq!(current.restore(&recorded), (original, Vec::new()));

        drop(directory);
        let (restored, replaced) = current.restore(&recorded);
        assert_eq!(
            restored,
            environment(&[("PATH", "/usr:/never/existed"), ("JAVA_HOME", "/usr")])
        );
        assert_eq!(replaced, ["GOROOT", "JAVA_HOME"]);
    }

    #[test]
    fn guide_lists_every_inherited_variable() {
        let guide = concat!(env!("CARGO_MANIFEST_DIR"), "/../guide/simulator.md");
        let text = std::fs::read_to_string(guide).unwrap();
        for pattern in patterns(&INHERITED) {
            assert!(text.contains(&format!("`{pattern}`")), "{pattern}");
        }
    }
}
