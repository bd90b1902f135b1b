//! Tests of runs on restricted hosts, and of stored runs that move to another place.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use super::hermetic::{Project, TEST};
use super::virtual_time::DOCKER;
use crate::common::runtimes::prepare;
use crate::common::{binary, quote};

/// Returns a project with the program `ci/node.sh`, which runs the shell `commands` and then a
/// `builtin` node.
fn project(commands: &str, builtin: &str) -> Project {
    let project = Project::new();
    let swelkie = quote(binary());
    let path = project.path().join("ci/node.sh");
    fs::create_dir(path.parent().unwrap()).unwrap();
    let script = format!("#!/bin/sh\n{commands}\nexec {swelkie} node {builtin}\n");
    fs::write(&path, script).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    project
}

/// Returns the prefix of a script whose `swelkie` commands have the restrictions of Docker.
fn in_docker(project: &Project) -> String {
    prepare("deny_syscalls.c", project.path());
    format!("WRAP='./node {DOCKER} --';")
}

/// Returns a shell command that creates a `directory`, and exits if that fails. The command uses
/// Python, because some versions of `mkdir` look for the directory, and then make no attempt.
fn create_or_exit(directory: impl AsRef<Path>) -> String {
    let directory = quote(directory.as_ref());
    format!("python3 -c 'import os, sys; os.mkdir(sys.argv[1])' {directory} || exit 1")
}

#[track_caller]
fn assert_contains(printed: &str, expected: &str) {
    assert!(printed.contains(expected), "{printed}");
}

#[test]
#[ignore = "slow"]
fn downloaded_run_works_in_another_checkout() {
    let project = project(
        r#"test -f "${1#*:}/faults.toml" || exit"#,
        "broken-never-gossip",
    );
    let schedule = "[[fault]]\nkind = 'pause'\ntargets = 'n1'\nat = '100ms'\nfor = '100ms'\n";
    fs::write(project.path().join("ci/faults.toml"), schedule).unwrap();
    project.expect(
        1,
        "cd ci; swelkie test -w broadcast --sim --node-count 2 --time-limit 1 --rate 3 --recovery 1 \
         --seed 1 --no-report --bin $PWD/node.sh --faults faults.toml --store $PWD/store -- /usr:$PWD",
    );

    // The artifact lacks the links, and the old path belongs to something else here.
    project.expect(
        0,
        "mv ci/store artifact; rm artifact/latest artifact/*/latest; mv ci home; mkdir ci",
    );
    let old_path = format!("{}/ci/", project.path().canonicalize().unwrap().display());
    let run = |status, command: &str| project.expect(status, &format!("cd home; {command}"));

    assert!(!run(0, "swelkie show --store ../artifact").contains(&old_path));
    let reproduce = "$(swelkie show --store ../artifact | sed -n 's/^reproduce//p')";
    assert_contains(&run(1, &format!("eval {reproduce}")), "INVALID");

    // The remaining commands get the downloaded run, and not the one that has just been added.
    run(0, "rm -r $(realpath ../artifact/latest) ../artifact/latest");
    run(0, "swelkie report --store ../artifact --out report.html");
    run(
        1,
        &format!("grep -F {old_path}store report.html | grep -F -e --store"),
    );
    assert_contains(&run(0, "swelkie replay --store ../artifact"), "Identical");
    run(1, "swelkie shrink --store ../artifact");
    assert_contains(
        &run(1, "swelkie suite ../artifact/*/2*/regression.toml"),
        "FAILED: lost",
    );
    project.expect(0, "rmdir ci");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn copy_in_place_of_the_latest_link_is_harmless() {
    let project = Project::new();
    let run = "swelkie test -w broadcast --builtin broken-never-gossip --sim --node-count 2 \
               --time-limit 1 --seed 1 --no-report";
    project.expect(1, run);
    project.expect(0, "cp -rL store artifact; rm -r store");
    assert_contains(
        &project.expect(1, "swelkie shrink --store artifact"),
        "regression",
    );
    project.expect(0, "test ! -e store");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn initial_data_that_is_gone_or_has_changed_is_named() {
    let project = project("grep -q good state || exit 3", "echo");
    let run = format!("{TEST} --bin ci/node.sh --initial-data data");
    project.expect(1, &format!("mkdir data; echo evil > data/state; {run}"));

    let printed = project.expect(0, "touch data/state; swelkie replay");
    assert!(!printed.contains("initial data"), "{printed}");

    let printed = project.expect(1, "echo good > data/state; swelkie replay");
    assert_contains(&printed, "the initial data in data has changed");
    assert_contains(&printed, "/data has been modified");

    project.expect(0, "rm -r data");
    for command in ["swelkie replay", "swelkie shrink"] {
        assert_contains(&project.expect(254, command), "restore or rebuild");
    }
}

#[test]
#[ignore = "slow"]
fn disks_of_servers_are_sparse_and_kept_only_if_needed() {
    let server = "head -c 4M /dev/zero > wal; exec sleep 100";
    let project = project(
        &format!(r#"test "$1" = adapter || {{ {server}; }}"#),
        "echo",
    );
    let run = |options| format!("{TEST} --server ci/node.sh --bin ci/node.sh {options} -- adapter");
    let wal = project.path().join("store/latest/nodes/n0/data/wal");

    project.expect(0, &run(""));
    assert!(!wal.exists());

    for (status, options) in [(0, "--keep all"), (1, "--assert 'net.all.msgs < 1'")] {
        project.expect(status, &run(options));
        let metadata = wal.metadata().unwrap();
        assert_eq!(metadata.len(), 4 << 20);
        assert!(metadata.blocks() * 512 < 1 << 20);
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn paths_without_namespaces_have_a_fixed_length_and_are_reused() {
    let project = project(
        "echo $(pwd -P) $SWELKIE_SHARED $TMPDIR | tee state $SWELKIE_SHARED/state >&2",
        "echo",
    );
    let docker = in_docker(&project);
    // No other test has this seed, which selects the path.
    let run = format!("{TEST} --bin ci/node.sh --seed 2989");

    project.expect(0, &run);
    let usual = project.log("n0");

    // The run does not get the first path, which the replay would take by itself.
    let occupied = "mkdir /tmp/swelkie-bad; trap 'rmdir /tmp/swelkie-bad' EXIT;";
    project.expect(0, &format!("{occupied} {docker} {run}"));
    let restricted = project.log("n0");
    assert_eq!(restricted.len(), usual.len(), "{restricted}");

    for file in ["nodes/n0/data/state", "shared/state"] {
        let path = project.path().join("store/latest").join(file);
        assert_eq!(fs::read_to_string(path).unwrap(), restricted);
    }
    for host in [docker.as_str(), ""] {
        let printed = project.expect(0, &format!("{host} swelkie replay --node n0"));
        assert_contains(&printed, restricted.trim());
    }
    assert!(
        !project
            .latest()
            .run
            .virtual_time
            .unwrap()
            .run_directory
            .exists()
    );
}

#[test]
#[ignore = "slow"]
fn nodes_are_not_blamed_for_sharing_a_host() {
    let file = format!("/dev/shm/elsewhere-test-{}", std::process::id());
    for (commands, status, expected) in [
        (create_or_exit(&file), 2, "does not prove a bug"),
        (
            format!("cat {file}; echo >&2 > {file}"),
            2,
            "another node's file",
        ),
        (format!("echo $$ > {file}"), 0, "Valid"),
        ("exit 1".to_owned(), 1, "INVALID"),
    ] {
        let project = project(&commands, "echo");
        let docker = in_docker(&project);
        let run = format!("{docker} {TEST} --node-count 2 --bin ci/node.sh");

        let printed = project.expect(status, &run);
        assert_contains(&printed, expected);
        assert_eq!(
            printed.contains("allow namespaces"),
            status == 2,
            "{printed}"
        );
        assert!(!Path::new(&file).exists());
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_is_not_blamed_for_what_another_run_left_in_a_shared_directory() {
    let leftover = tempfile::tempdir_in("/dev/shm").unwrap();
    let project = project(&create_or_exit(leftover.path()), "echo");
    let docker = in_docker(&project);

    let printed = project.expect(2, &format!("{docker} {TEST} --bin ci/node.sh"));
    assert_contains(&printed, "allow namespaces");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn replay_names_a_file_that_each_run_replaces() {
    let project = project(
        r#"test -f "$1" || sleep 0.1; rm -f "$1"; echo > "$1""#,
        "echo",
    );
    project.expect(0, &format!("{TEST} --bin ci/node.sh -- $PWD/cache"));

    let printed = project.expect(1, "swelkie replay");
    assert_contains(&printed, "/cache behind on the host");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn replay_names_what_the_stored_run_left_behind() {
    let project = project(
        r#"test -d "$1" || sleep 0.1; mkdir -p "$1/inner"; touch "$1.tmp" state; rm "$1.tmp""#,
        "echo",
    );
    project.expect(0, &format!("{TEST} --bin ci/node.sh -- $PWD/cache"));

    let printed = project.expect(1, "swelkie replay");
    assert_contains(&printed, "/cache behind on the host");
    assert_eq!(printed.matches("on the host").count(), 1, "{printed}");
    project.expect(0, "rm -r cache; swelkie replay");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulation_writes_no_bytecode() {
    let project = project(
        r#"cd "${0%/*}" && python3 -c 'import helper' || exit"#,
        "echo",
    );
    project.expect(
        0,
        &format!("unset PYTHONDONTWRITEBYTECODE; touch ci/helper.py; {TEST} --bin ci/node.sh"),
    );
    assert!(!project.path().join("ci/__pycache__").exists());
}

/// Asserts that a simulated node can write to its data directory, but to none of the `files`.
/// `setup` is a shell command that creates them, and `wrapper` is a prefix of the simulation.
fn assert_unwritable(setup: &str, wrapper: &str, files: &[&str]) {
    let project = project(
        r#"for file in "$@"; do (echo 99 > "$file"); done; echo 99 > /proc/self/cwd/own"#,
        "echo",
    );
    project.expect(0, setup);

    let run = format!("{TEST} --bin ci/node.sh -- {}", files.join(" "));
    project.expect(0, &format!("WRAP='{wrapper}' {run}"));
    let log = project.log("n0");
    assert_eq!(
        log.matches("Operation not permitted").count(),
        files.len(),
        "{log}"
    );
    let own_file = project.path().join("store/latest/nodes/n0/data/own");
    assert!(own_file.exists());
}

#[test]
#[ignore = "needs root or user namespaces"]
fn root_cannot_write_kernel_settings_by_any_path() {
    let wrapper = if rustix::process::geteuid().is_root() {
        "unshare -n"
    } else {
        "unshare -Urn"
    };
    // The setting belongs to the new network namespace.
    let setting = "/proc/self/root/proc/sys/net/core/somaxconn";
    let setup = format!("ln -s {setting} link");
    assert_unwritable(&setup, wrapper, &[setting, "$PWD/link"]);
}

#[test]
#[ignore = "needs root"]
fn as_root_node_cannot_write_block_devices() {
    // No driver can have the major number 0, so this device leads to no disk.
    assert_unwritable("mknod disk b 0 4095", "", &["$PWD/disk"]);
}
