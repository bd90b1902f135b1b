#!/usr/bin/env python3
"""Measure how often `swelkie hunt` finds the published bugs in bugs.toml.

Prints each hunt to stderr, and a Markdown table to stdout. Fails if a fixed version has the finding,
but not if a hunt misses a bug. Needs Python 3.11, pip and Cargo.
"""

import argparse, functools, json, os, re, shutil, signal, subprocess, sys, tempfile, tomllib
from collections import Counter
from operator import itemgetter
from pathlib import Path

LIBRARIES = Path(__file__).resolve().parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", LIBRARIES / "../../target")).resolve()
WORK = TARGET / "published-bugs"
# The runs of a hunt have consecutive seeds, which must not overlap with those of the next hunt.
SEED_SPACING = 10_000
INCOMPLETE = 2

@functools.cache
def install(node, library, version, features):
    """Install a version of a library, and return the flags that run the node on it."""
    source = LIBRARIES / node
    directory = WORK / f"{library}-{version}"

    if (source / "node.py").exists():
        if not directory.exists():
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target", directory]
            subprocess.run([*pip, f"{library}=={version}"], check=True)
        # The nodes must use the Python for which pip has chosen the wheels.
        path = f"{Path(sys.executable).parent}:{os.defpath}"
        environment = [f"--env=PATH={path}", f"--env=PYTHONPATH={directory}"]
        return ["--bin", source / "node.py", *environment]

    # Build a copy, because selecting the version changes the lock file.
    shutil.copytree(source, directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns("target"))
    update = ["update", library, "--precise", version]
    build = ["build", "--profile", options.profile, "--features", features, "--target-dir", TARGET]
    for command in (update, build):
        subprocess.run(["cargo", "--quiet", *command], cwd=directory, check=True)
    output = TARGET / ("debug" if options.profile == "dev" else options.profile)
    return ["--bin", shutil.copy(output / f"{node}-node", directory)]

def node_flags(bug, version):
    library = bug["library"]
    program = install(bug.get("node", library), library, version, bug.get("features", ""))
    return ["-w", bug["workload"], *program, *bug.get("flags", "").split()]

def command(subcommand, *flags):
    return [options.swelkie, subcommand, "--json", "--store", WORK / "store", *flags]

# Bugs of the same version share their hunts.
@functools.cache
def run_hunt(*flags, until):
    """Return the exit status of a hunt and its results. Interrupt it once it has the causes in `until`."""
    with tempfile.TemporaryFile() as output:
        process = subprocess.Popen(command("hunt", *flags), stdout=output, stderr=subprocess.PIPE, text=True)
        progress = ""
        for line in process.stderr:
            progress += line
            if until and all(cause in progress for cause in until):
                process.terminate()
                until = ()

        if process.wait() not in (0, 1, INCOMPLETE, 128 + signal.SIGTERM):
            sys.exit(f"error: `swelkie hunt` exited with {process.returncode}\n{progress}")
        output.seek(0)
        return process.returncode, json.load(output)

def hunt(name, bug, version, index, until=()):
    """Return the exit status of a hunt, and its finding of the bug or `None`."""
    seed = index * SEED_SPACING
    flags = ["--nemesis", bug["nemesis"]] if "nemesis" in bug else []
    flags += [f"--seed={seed}", *options.hunt_flags.split(), *node_flags(bug, version)]
    status, report = run_hunt(*flags, until=until)

    findings = {finding["cause"]: finding for finding in report["findings"]}
    summary = f"{', '.join(findings) or 'nothing'} in {report['coverage']['runs']} runs"
    print(f"{name}, {version}, seed {seed}: {summary}", file=sys.stderr)
    return status, findings.get(bug["cause"])

def measure(name, bug):
    """Print the row of a bug. Return whether the fixed version was tested and lacks the finding."""
    release = itemgetter("library", "buggy")
    causes = tuple(other["cause"] for other in bugs.values() if release(other) == release(bug))

    # Only the first finding is minimized, and only its seed is repeated on the fixed version.
    findings = {}
    for index in range(1, options.seeds + 1):
        _, finding = hunt(name, bug, bug["buggy"], index, until=causes if findings else ())
        if finding:
            findings[index] = finding
    first = min(findings, default=1)
    fixed_status, fixed_finding = hunt(name, bug, bug["fixed"], first)

    patterns = Counter(finding["pattern"] for finding in findings.values())
    cells = [
        f"{bug['library']} {bug['buggy']}",
        f"[{bug['summary']}]({bug['reference']})",
        f"{len(findings)} of {options.seeds}",
        findings[first]["minimized"] if findings else "",
        ", ".join(pattern for pattern, _ in patterns.most_common()),
    ]
    print("|", " | ".join(cells), "|", flush=True)
    return fixed_status != INCOMPLETE and not fixed_finding

def run_example(name, bug, version):
    flags = ["--sim", "--faults=-", *bug["example"]["flags"].split(), *node_flags(bug, version)]
    schedule = bug["example"]["schedule"]
    process = subprocess.run(command("test", *flags), input=schedule, capture_output=True, text=True)
    if process.returncode not in (0, 1, INCOMPLETE):
        sys.exit(f"error: `swelkie test` exited with {process.returncode}\n{process.stderr}")

    results = json.loads(process.stdout)
    causes = [cause["key"] for cause in results["causes"]]
    print(f"{name}, {version}:", results["validity"], *causes, flush=True)
    return process.returncode, causes

def check_example(name, bug):
    """Return whether the example shows the bug, and is valid with the fixed version."""
    _, causes = run_example(name, bug, bug["buggy"])
    fixed_status, _ = run_example(name, bug, bug["example"].get("fixed", bug["fixed"]))
    return bug["cause"] in causes and fixed_status == 0

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("swelkie", help="measure this binary")
parser.add_argument("filter", nargs="?", default="", help="select the bugs whose names match")
parser.add_argument("--seeds", type=int, default=5, help="hunt this many times for each bug")
parser.add_argument("--hunt-flags", default="", help="add flags, as in --hunt-flags='--budget 20s'")
parser.add_argument("--profile", default="release", help="build nodes with this Cargo profile")
parser.add_argument("--examples", action="store_true", help="run each bug's example, and no hunts")
options = parser.parse_args()

table = tomllib.loads((LIBRARIES / "bugs.toml").read_text())
bugs = {name: bug for name, bug in table.items() if re.search(options.filter, name)}
if not bugs:
    parser.error(f"no bug matches `{options.filter}`")

if not options.examples:
    print("| Library | Bug | Found | Minimized run | Found by |")
    print("|---|---|---|---|---|")
check = check_example if options.examples else measure
if failed := [name for name, bug in bugs.items() if not check(name, bug)]:
    sys.exit(f"error: unexpected results for {', '.join(failed)}")
