#!/usr/bin/env python3
"""Runs the shell steps of the reusable workflow as a runner would. Usage: workflow.py SWELKIE

The Swelkie build is replaced by a copy of the given binary, and each action by the files
that it would create. The YAML is simple enough to parse by indentation.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

root = Path(__file__).resolve().parents[4]
swelkie = Path(sys.argv[1]).resolve()
workflow = (root / ".github/workflows/swelkie.yml").read_text()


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
    assert (checkout / "swelkie-junit.xml").exists() and (checkout / "swelkie-store/echo").is_dir()

    hunt = "hunt -w broadcast --builtin flood --seed 1 --stress-count 1"
    for shard in ("1", "2"):
        shutil.rmtree(checkout / "swelkie-store")
        sharded = run("Test the nodes", checkout / "sub", ARGUMENTS=hunt, **{**env, "SHARD": shard, "SHARDS": "2"})
        assert sharded.returncode == 1 and "::error" not in sharded.stdout, sharded
        downloaded = home / f"swelkie-shards/swelkie-shard-{shard}/swelkie-store"
        shutil.copytree(checkout / "swelkie-store", downloaded, ignore=shutil.ignore_patterns("latest"))
    merged = run("Merge the results", home, **env)
    assert merged.returncode == 1 and "::error" in merged.stdout, merged
    junit = (home / "swelkie-junit.xml").read_text()
    assert junit.count('name="lost/lost-on-restart"') == 1 and 'name="missing shards"' not in junit, junit
print("the workflow's shell steps passed")
