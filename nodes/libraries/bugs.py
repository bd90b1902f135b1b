#!/usr/bin/env python3
"""Measure how often `swelkie hunt` finds the published bugs in bugs.toml.

Prints each hunt to stderr, and a Markdown table to stdout. Fails if a fixed version has the finding,
but not if a hunt misses a bug. Needs Python 3.11, pip, Cargo and, for servers, micromamba.
ZooKeeper needs libzookeeper-java from Debian 12.
"""

import argparse, functools, json, math, os, re, shlex, shutil, signal, statistics, subprocess, sys
import tempfile, time, tomllib
from collections import Counter
from operator import itemgetter
from pathlib import Path

LIBRARIES = Path(__file__).resolve().parent
ADAPTERS = LIBRARIES.parent / "adapters"
CLIENTS = [
    "flask==3.1.3", "gunicorn==27.0.1", "kazoo==2.10.0", "psycopg2-binary==2.9.13", "pymongo==4.10.1", "pymysql==1.2.4"
]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", LIBRARIES / "../../target")).resolve()
WORK = TARGET / "published-bugs"
# The runs of a hunt have consecutive seeds, which must not overlap with those of the next hunt.
SEED_SPACING = 10_000
INCOMPLETE = 2
POLL_SECONDS = 0.1

def pip_install(directory, *packages):
    if not directory.exists():
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target", directory]
        subprocess.run([*pip, *packages], check=True)

def python_flags(packages, *programs):
    # The nodes must use the Python for which pip has chosen the wheels.
    path = ":".join(map(str, [Path(sys.executable).parent, *programs, os.defpath]))
    return [f"--env=PATH={path}", f"--env=PYTHONPATH={packages}"]

@functools.cache
def install_server(adapter, package, version, is_debian):
    """Install a version of a server. Return its initial data, and the flags that run the adapter."""
    source = ADAPTERS / adapter
    directory = WORK / f"{package}-{version}"
    if is_debian:
        query = ["dpkg-query", "--show", "--showformat=${Version}", package]
        if not subprocess.run(query, capture_output=True, text=True).stdout.startswith(f"{version}-"):
            sys.exit(f"error: {package} {version} is not installed\nhelp: run `apt-get install {package}`")
    elif not directory.exists():
        create = ["micromamba", "create", "--quiet", "--yes", "--channel", "conda-forge"]
        subprocess.run([*create, "--prefix", directory, f"{package}={version}"], check=True, stdout=sys.stderr)
    pip_install(WORK / "clients", *CLIENTS)

    data = directory / "initial-data"
    if (source / "prepare.sh").exists() and not data.exists():
        path = f"{directory / 'bin'}:{os.environ['PATH']}"
        subprocess.run([source / "prepare.sh", data], env={**os.environ, "PATH": path}, check=True)
    return data, ["--bin", source / "adapter.py", *python_flags(WORK / "clients", directory / "bin")]

@functools.cache
def install(node, library, version, features):
    """Install a version of a library, and return the flags that run the node on it."""
    source = LIBRARIES / node
    directory = WORK / f"{library}-{version}"

    if (source / "node.py").exists():
        pip_install(directory, f"{library}=={version}")
        return ["--bin", source / "node.py", *python_flags(directory)]

    # Build a copy, because selecting the version changes the lock file.
    shutil.copytree(source, directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns("target"))
    update = ["update", library, "--precise", version]
    build = ["build", "--profile", options.profile, "--features", features, "--target-dir", TARGET]
    for command in (update, build):
        subprocess.run(["cargo", "--quiet", *command], cwd=directory, check=True)
    output = TARGET / ("debug" if options.profile == "dev" else options.profile)
    return ["--bin", shutil.copy(output / f"{node}-node", directory)]

def node_flags(bug, variant, version=None):
    """Return the flags for the `buggy` or the `fixed` variant."""
    library = bug["library"]
    version = version or bug[variant]
    flags = shlex.split(bug.get("flags", "")) + shlex.split(bug.get(f"{variant}_flags", ""))
    if "adapter" in bug:
        data, program = install_server(bug["adapter"], library, version, bug.get("debian", False))
        flags = [flag.format(adapters=ADAPTERS, data=data) for flag in flags]
    else:
        program = install(bug.get("node", library), library, version, bug.get("features", ""))
    return ["-w", bug["workload"], *program, *flags]

def command(subcommand, *flags):
    return [options.swelkie, subcommand, "--json", "--store", WORK / "store", *flags]

def cpu_seconds(process):
    """Return the CPU time of a process and of the descendants that it has reaped."""
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(") ")[2].split()
    # These are `utime`, `stime`, `cutime` and `cstime` in proc_pid_stat(5).
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

# Bugs of the same version share their hunts.
@functools.cache
def run_hunt(*flags, causes, stops_early):
    """Return the exit status of a hunt, its results, and the CPU seconds until each of the `causes`.

    The hunt is interrupted at the end of `--budget` and, if it `stops_early`, once it has all causes.
    """
    times = {}
    with tempfile.TemporaryFile() as output, tempfile.NamedTemporaryFile() as errors:
        process = subprocess.Popen(command("hunt", *flags), stdout=output, stderr=errors)
        while process.poll() is None:
            time.sleep(POLL_SECONDS)
            used = cpu_seconds(process)
            progress = Path(errors.name).read_text()
            for cause in causes:
                if re.search(cause, progress):
                    times.setdefault(cause, used)
            if used >= options.budget or (stops_early and len(times) == len(set(causes))):
                process.terminate()
                process.wait()

        if process.returncode not in (0, 1, INCOMPLETE, 128 + signal.SIGTERM):
            progress = Path(errors.name).read_text()
            sys.exit(f"error: `swelkie hunt` exited with {process.returncode}\n{progress}")
        output.seek(0)
        return process.returncode, json.load(output), times

def hunt(name, bug, variant, index, stops_early=False):
    """Return the exit status of a hunt, its finding of the bug or `None`, and the CPU seconds until then."""
    release = itemgetter("library", "buggy")
    causes = tuple(other["cause"] for other in bugs.values() if release(other) == release(bug))

    seed = index * SEED_SPACING
    flags = ["--nemesis", bug["nemesis"]] if "nemesis" in bug else []
    flags += [f"--seed={seed}", *options.hunt_flags.split(), *node_flags(bug, variant)]
    status, report, times = run_hunt(*flags, causes=causes, stops_early=stops_early)

    coverage = report["coverage"]
    found = ", ".join(finding["cause"] for finding in report["findings"])
    summary = f"{found or 'nothing'} in {coverage['runs']} runs, {coverage['undecided']} undecided"
    print(f"{name}, {variant}, seed {seed}: {summary}", file=sys.stderr)

    matches = (finding for finding in report["findings"] if re.fullmatch(bug["cause"], finding["cause"]))
    return status, next(matches, None), times.get(bug["cause"], math.inf)

def measure(name, bug):
    """Print the row of a bug. Return `False` if the fixed version has the finding, or was not tested."""
    # Only the first finding is minimized, and only its seed is repeated on the fixed version.
    findings = {}
    times = []
    for index in range(1, options.seeds + 1):
        _, finding, seconds = hunt(name, bug, "buggy", index, stops_early=bool(findings) or options.quick)
        times.append(seconds if finding else math.inf)
        if finding:
            findings[index] = finding
    first = min(findings, default=1)

    # A miss ranks above every find.
    median = statistics.median_high(times)
    patterns = Counter(finding["pattern"] for finding in findings.values())
    cells = [
        bug.get("name", f"{bug['library']} {bug['buggy']}"),
        f"[{bug['summary']}]({bug['reference']})" if "reference" in bug else bug["summary"],
        f"{len(findings)} of {options.seeds}",
        f"{median:.0f} s" if median < math.inf else "",
        findings[first]["minimized"] if findings and not options.quick else "",
        ", ".join(pattern for pattern, _ in patterns.most_common()),
    ]
    print("|", " | ".join(cells), "|", flush=True)

    if options.quick or "fixed" not in bug:
        return True
    fixed_status, fixed_finding, _ = hunt(name, bug, "fixed", first)
    return fixed_status != INCOMPLETE and not fixed_finding

def run_example(name, bug, variant, version):
    flags = ["--sim", "--faults=-", *bug["example"]["flags"].split(), *node_flags(bug, variant, version)]
    schedule = bug["example"]["schedule"]
    process = subprocess.run(command("test", *flags), input=schedule, capture_output=True, text=True)
    if process.returncode not in (0, 1, INCOMPLETE):
        sys.exit(f"error: `swelkie test` exited with {process.returncode}\n{process.stderr}")

    results = json.loads(process.stdout)
    causes = [cause["key"] for cause in results["causes"]]
    print(f"{name}, {version}:", results["validity"], *causes, flush=True)
    return process.returncode, causes

def check_example(name, bug):
    """Return whether the example shows the bug, and is valid with the fixed version if there is one."""
    _, causes = run_example(name, bug, "buggy", bug["buggy"])
    if "fixed" not in bug:
        return bug["cause"] in causes
    fixed_status, _ = run_example(name, bug, "fixed", bug["example"].get("fixed", bug["fixed"]))
    return bug["cause"] in causes and fixed_status == 0

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("swelkie", help="measure this binary")
parser.add_argument("filter", nargs="?", default="", help="select the bugs whose names match")
parser.add_argument("--seeds", type=int, default=5, help="hunt this many times for each bug")
parser.add_argument("--budget", type=float, default=math.inf, help="end each hunt after this many CPU seconds")
parser.add_argument("--hunt-flags", default="", help="add flags, as in --hunt-flags='--jobs 1'")
parser.add_argument("--profile", default="release", help="build nodes with this Cargo profile")
parser.add_argument("--quick", action="store_true", help="end each hunt at its finding, and skip the fixed versions")
parser.add_argument("--examples", action="store_true", help="run each bug's example, and no hunts")
options = parser.parse_args()

table = tomllib.loads((LIBRARIES / "bugs.toml").read_text())
bugs = {name: bug for name, bug in table.items() if re.search(options.filter, name)}
if options.examples:
    bugs = {name: bug for name, bug in bugs.items() if "example" in bug}
if not bugs:
    parser.error(f"no bug matches `{options.filter}`")

if not options.examples:
    print("| System | Bug | Found | Median CPU time | Minimized run | Found by |")
    print("|---|---|---|---|---|---|")
check = check_example if options.examples else measure
if failed := [name for name, bug in bugs.items() if not check(name, bug)]:
    sys.exit(f"error: unexpected results for {', '.join(failed)}")
