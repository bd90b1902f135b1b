#!/usr/bin/env python3
"""Measure how often `swelkie hunt` finds the published bugs in bugs.toml.

Prints each hunt to stderr, and a Markdown table to stdout. Fails if a fixed version has the finding,
but not if a hunt misses a bug. Needs Python 3.11, pip and Cargo.
"""

import argparse, functools, json, os, re, shutil, subprocess, sys, tomllib
from pathlib import Path
from statistics import median_high

ADAPTERS = Path(__file__).resolve().parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ADAPTERS / "../../target")).resolve()
WORK = TARGET / "published-bugs"
# The runs of a hunt have consecutive seeds, which must not overlap with those of the next hunt.
SEED_SPACING = 10_000

@functools.cache
def install(adapter, library, version, features):
    """Install a version of a library, and return the flags that run the adapter on it."""
    source = ADAPTERS / adapter
    directory = WORK / f"{library}-{version}"

    if (source / "adapter.py").exists():
        if not directory.exists():
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target", directory]
            subprocess.run([*pip, f"{library}=={version}"], check=True)
        # The nodes must use the Python for which pip has chosen the wheels.
        path = f"{Path(sys.executable).parent}:{os.defpath}"
        environment = [f"--env=PATH={path}", f"--env=PYTHONPATH={directory}"]
        return ["--bin", source / "adapter.py", *environment]

    # Build a copy, because selecting the version changes the lock file.
    shutil.copytree(source, directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns("target"))
    update = ["update", library, "--precise", version]
    build = ["build", "--profile", options.profile, "--features", features, "--target-dir", TARGET]
    for command in (update, build):
        subprocess.run(["cargo", "--quiet", *command], cwd=directory, check=True)
    output = TARGET / ("debug" if options.profile == "dev" else options.profile)
    return ["--bin", shutil.copy(output / f"{adapter}-adapter", directory)]

def node_flags(bug, version):
    library = bug["library"]
    program = install(bug.get("adapter", library), library, version, bug.get("features", ""))
    return ["-w", bug["workload"], *program, *bug.get("flags", "").split()]

# Bugs with the same version and flags share their hunts.
@functools.cache
def swelkie(subcommand, *flags, stdin=""):
    """Return the exit status of a command and its JSON results."""
    command = [options.swelkie, subcommand, "--json", "--quiet", "--store", WORK / "store", *flags]
    process = subprocess.run(command, input=stdin, capture_output=True, text=True)
    if process.returncode not in (0, 1, 2):
        sys.exit(f"error: `swelkie {subcommand}` exited with {process.returncode}\n{process.stderr}")
    return process.returncode, json.loads(process.stdout)

def hunt(name, bug, version):
    """Return the number of hunts with a verdict, and the minimized runs that show the bug."""
    flags = ["--nemesis", bug["nemesis"]] if "nemesis" in bug else []
    flags += [*options.hunt_flags.split(), *node_flags(bug, version)]

    decided, runs = 0, []
    for index in range(1, options.seeds + 1):
        seed = index * SEED_SPACING
        status, report = swelkie("hunt", f"--seed={seed}", *flags)
        findings = {finding["cause"]: finding for finding in report["findings"]}
        summary = f"{', '.join(findings) or 'nothing'} in {report['coverage']['runs']} runs"
        print(f"{name}, {version}, seed {seed}: {summary}", file=sys.stderr)

        if status != 2:
            decided += 1
        if finding := findings.get(bug["cause"]):
            runs.append(json.loads(Path(finding["run"]["directory"], "results.json").read_text()))
    return decided, runs

def measure(name, bug):
    """Print the row of a bug. Return whether the fixed version was tested and lacks the finding."""
    _, runs = hunt(name, bug, bug["buggy"])
    decided, fixed_runs = hunt(name, bug, bug["fixed"])

    size = ""
    if runs:
        faults = median_high(run["planned_faults"] for run in runs)
        operations = median_high(run["metrics"]["ops.count"] for run in runs)
        size = f"{faults}, {operations}"
    cells = [
        f"{bug['library']} {bug['buggy']}",
        f"[{bug['summary']}]({bug['reference']})",
        f"{len(runs)} of {options.seeds}",
        size,
        f"{len(fixed_runs)} of {decided} in {bug['fixed']}",
    ]
    print("|", " | ".join(cells), "|", flush=True)
    return decided > 0 and not fixed_runs

def run_example(name, bug, version):
    flags = ["--sim", "--faults=-", *bug["example"]["flags"].split(), *node_flags(bug, version)]
    status, results = swelkie("test", *flags, stdin=bug["example"]["schedule"])
    causes = [cause["key"] for cause in results["causes"]]
    print(f"{name}, {version}:", results["validity"], *causes, flush=True)
    return status, causes

def check_example(name, bug):
    """Return whether the example shows the bug, and is valid with the fixed version."""
    _, causes = run_example(name, bug, bug["buggy"])
    fixed_status, _ = run_example(name, bug, bug["example"].get("fixed", bug["fixed"]))
    return bug["cause"] in causes and fixed_status == 0

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("swelkie", help="measure this binary")
parser.add_argument("filter", nargs="?", default="", help="select the bugs whose names match")
parser.add_argument("--seeds", type=int, default=5, help="hunt this many times in each version")
parser.add_argument("--hunt-flags", default="", help="add flags, as in --hunt-flags='--budget 20s'")
parser.add_argument("--profile", default="release", help="build adapters with this Cargo profile")
parser.add_argument("--examples", action="store_true", help="run each bug's example, and no hunts")
options = parser.parse_args()

table = tomllib.loads((ADAPTERS / "bugs.toml").read_text())
bugs = {name: bug for name, bug in table.items() if re.search(options.filter, name)}
if not bugs:
    parser.error(f"no bug matches `{options.filter}`")

if not options.examples:
    print("| Library | Bug | Found | Median minimized run (faults, operations) | After the fix |")
    print("|---|---|---|---|---|")
check = check_example if options.examples else measure
if failed := [name for name, bug in bugs.items() if not check(name, bug)]:
    sys.exit(f"error: unexpected results for {', '.join(failed)}")
