#!/usr/bin/env python3
"""Runs the shell steps of the reusable workflow as a runner would. Usage: workflow.py SWELKIE

The Swelkie build is replaced by a copy of the given binary, and each action by the files
that it would create. The guide's steps to reproduce a failure are then tried on each
artifact, and on that of the guide's own workflow. The YAML is simple enough to parse by
indentation.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from itertools import takewhile
from pathlib import Path

root = Path(__file__).resolve().parents[4]
swelkie = Path(sys.argv[1]).resolve()
workflow = (root / ".github/workflows/swelkie.yml").read_text()
guide = (root / "harness/guide/ci.md").read_text()


def script(name):
    """Returns the `run:` script of a step."""
    step = workflow.split(f"- name: {name}\n", 1)[1].split("\n      - name:")[0]
    run = step.split("        run: ", 1)[1]
    if not run.startswith("|\n"):
        return run.splitlines()[0]
    lines = run.splitlines()[1:]
    return "\n".join(line[10:] for line in lines)


def run(name, cwd, **env):
    # The command that GitHub uses for `shell: bash`.
    command = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script(name)]
    return subprocess.run(command, cwd=cwd, env={**os.environ, **env}, capture_output=True, text=True)


def upload(yaml: str, name: str, workspace: Path, artifact: Path) -> None:
    """Creates the artifact of a step, whose root is the common ancestor of its paths."""
    step = yaml.split(f"- name: {name}\n", 1)[1].split("path: |\n", 1)[1]
    lines = step.replace("${{ inputs.directory }}", "sub").splitlines()
    patterns = [line.strip() for line in takewhile(lambda line: line.startswith(" " * 12), lines)]
    paths = [workspace / pattern for pattern in patterns if not pattern.startswith("!")]
    excluded = [pattern[1:].removesuffix("/**") for pattern in patterns if pattern.startswith("!")]
    skipped = {path for pattern in excluded for path in workspace.glob(pattern)}

    def ignore(directory: str, names: list[str]) -> list[str]:
        return [name for name in names if Path(directory, name) in skipped]

    ancestor = os.path.commonpath(paths)
    for path in paths:
        copy = artifact / path.relative_to(ancestor)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if path.is_dir():
            shutil.copytree(path, copy, ignore=ignore, dirs_exist_ok=True)
        else:
            shutil.copyfile(path, copy)


def reproduce(artifact: Path, log: str) -> None:
    """Follows the guide on another machine, and runs the `reproduce` command of the job's `log`."""
    with tempfile.TemporaryDirectory() as laptop:
        project, programs = Path(laptop, "project"), Path(laptop, "bin")
        project.mkdir()
        programs.mkdir()
        (programs / "swelkie").symlink_to(swelkie)
        shutil.copytree(artifact, Path(laptop, "Downloads/swelkie-results"))
        env = {"HOME": laptop, "PATH": f"{programs}:{os.environ['PATH']}"}

        def shell(command: str) -> str:
            result = subprocess.run(["bash", "-c", command], cwd=project, env=env, capture_output=True, text=True)
            return result.stdout + result.stderr

        steps = guide.split("## Reproducing a failure\n", 1)[1].split("```bash\n", 1)[1].split("```")[0]
        show, replay = steps.splitlines()
        shown, replayed = shell(show), shell(replay)
        assert shown.startswith("INVALID"), shown
        assert "Identical" in replayed, replayed

        def repeat(output: str) -> None:
            arguments = re.search(r"^reproduce +\S*swelkie (.*)", output, re.MULTILINE)
            assert arguments and str(checkout) not in arguments[1], output
            repeated = shell(f"swelkie {arguments[1]}")
            assert repeated.startswith("INVALID"), repeated

        repeat(shown)
        if log:
            shutil.copytree(artifact, project, dirs_exist_ok=True)
            repeat(log)


with tempfile.TemporaryDirectory() as temporary:
    home, temp, checkout = (Path(temporary) / name for name in ("home", "temp", "checkout"))
    for directory in (home, temp, checkout / "sub"):
        directory.mkdir(parents=True)
    # Like a downloaded artifact, the copy is not executable.
    shutil.copyfile(swelkie, temp / "swelkie")
    git = ["git", "-c", "user.name=a", "-c", "user.email=a@b", "-C", checkout]
    subprocess.run([*git, "init", "-q"], check=True)
    subprocess.run([*git, "commit", "-q", "--allow-empty", "-m", "a"], check=True)
    output, summary = temp / "output", temp / "summary"
    env = {
        "HOME": str(home),
        "RUNNER_TEMP": str(temp),
        "GITHUB_WORKSPACE": str(checkout),
        "GITHUB_OUTPUT": str(output),
        "GITHUB_STEP_SUMMARY": str(summary),
        "GITHUB_ACTIONS": "true",
        "CI": "true",
        "SHARD": "1",
        "SHARDS": "1",
    }
    planned = run("Identify the commit and list the shards", checkout, **{**env, "SHARDS": "3"})
    assert planned.returncode == 0, planned
    assert re.fullmatch(r"commit=[0-9a-f]{40}\nshards=\[1,2,3\]\n", output.read_text()), output.read_text()

    build = "printf '#!/bin/sh\\nexec python3 %s/harness/cli/tests/nodes/bad.py \"$@\"' \"$NODES\" > my-node\nchmod +x my-node"
    built = run("Build the nodes", checkout / "sub", BUILD=build, NODES=str(root), **env)
    assert built.returncode == 0, built
    failed = run("Build the nodes", checkout / "sub", BUILD="false\ntrue", **env)
    assert failed.returncode != 0, "a failing command must abort the step"

    # Only on a runner of GitHub's does this step change a setting.
    allowed = run("Allow namespaces, and show the level of determinism", checkout, RUNNER_ENVIRONMENT="self-hosted", **env)
    assert allowed.returncode == 0 and "determinism: " in allowed.stdout, allowed

    arguments = "test -w echo --bin './my-node' --node-count 2 --time-limit 1 --seed 1"
    valid = run("Test the nodes", checkout / "sub", ARGUMENTS=arguments + " -- good", **env)
    assert valid.returncode == 0, valid
    assert "::error" not in valid.stdout and "✅" in summary.read_text(), valid.stdout
    bad = run("Test the nodes", checkout / "sub", ARGUMENTS=arguments + " --rate 20 -- crash", **env)
    assert bad.returncode == 1, bad
    assert bad.stdout.count("\n::error title=echo.my-node · no faults · seed 1,file=sub/my-node::INVALID") == 1, bad.stdout
    assert "❌" in summary.read_text() and "<details>" in summary.read_text()
    store = checkout / "sub/swelkie-store"
    assert (checkout / "sub/swelkie-junit.xml").exists() and (store / "echo").is_dir()

    # A suite has its schedule inline, so the `reproduce` command names a file in the store.
    suite = checkout / "ci.toml"
    suite.write_text(
        'defaults = {workload = "broadcast", builtin = "flood", sim = true, time-limit = "2s", seeds = [1]}\n'
        'test = [{name = "a", faults = {fault = [{kind = "partition", targets = "n0", at = "0s", for = "2s"}]}}]\n'
    )
    shutil.rmtree(store)
    lossy = run("Test the nodes", checkout / "sub", ARGUMENTS="suite ../ci.toml", **env)
    assert lossy.returncode == 1, lossy
    upload(workflow, "Upload the stored runs", checkout, temp / "artifact")
    reproduce(temp / "artifact", lossy.stdout)

    own = subprocess.run([swelkie, "suite", "ci.toml"], cwd=checkout, capture_output=True)
    assert own.returncode == 1, own
    upload(guide, "Upload the results", checkout, temp / "guide-artifact")
    reproduce(temp / "guide-artifact", log="")

    # A shard that cannot start fails its own job.
    gate = "suite ../ci.toml --baseline missing.json"
    unstarted = run("Test the nodes", checkout / "sub", ARGUMENTS=gate, **{**env, "SHARDS": "2"})
    assert unstarted.returncode == 254, unstarted

    hunt = "hunt -w broadcast --builtin flood --seed 1 --stress-count 1"
    for shard in ("1", "2"):
        shutil.rmtree(store)
        sharded = run("Test the nodes", checkout / "sub", ARGUMENTS=hunt, **{**env, "SHARD": shard, "SHARDS": "2"})
        assert sharded.returncode == 0 and "::error" not in sharded.stdout, sharded
        upload(workflow, "Upload the stored runs", checkout, home / f"swelkie-shards/swelkie-shard-{shard}")
    merged = run("Merge the results", home, **env)
    assert merged.returncode == 1 and "::error" in merged.stdout, merged
    junit = (home / "swelkie-junit.xml").read_text()
    assert junit.count('name="lost/lost-on-restart"') == 1 and 'name="missing shards"' not in junit, junit
    upload(workflow, "Upload the merged results", home, temp / "merged-artifact")
    reproduce(temp / "merged-artifact", merged.stdout)
print("the workflow's shell steps passed")
