#!/usr/bin/env python3
"""Measures the CPU time of simulating solutions to challenges 3e, 5b and 6c on each template.

    nodes/templates/tests/bench.py [--language go] [--challenge 3e] BINARY... [-- OPTIONS]

Several builds of Swelkie take turns, and must produce the same histories and journals. OPTIONS are
passed to `swelkie suite`. Needs Go, Cargo and the tracer.
"""

# With `target/release/swelkie --rounds 1` on a 2 GHz Xeon, all tests of a challenge take these CPU
# seconds. The part that Swelkie itself uses is in parentheses.
#
#                                   3e        5b        6c
#   Go, without the race detector   18 (11)   24 (16)   24 (15)
#   Rust, as a debug build          14 (7)    32 (20)   26 (14)
#   Python                          47 (12)   65 (30)   57 (25)

import argparse
import hashlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

TESTS = Path(__file__).resolve().parent
CHALLENGES = ["3e", "5b", "6c"]


class Template(NamedTuple):
    solution: str
    main_file: str
    build: str
    program: str


TEMPLATES = {
    "go": Template("glomers.go", "main.go", "go build", "node"),
    "rust": Template(
        "glomers.rs", "src/main.rs", "cargo build --quiet --target-dir target", "target/debug/node"
    ),
    "python": Template("glomers.py", "node.py", "true", "node.py"),
}


class Measurement(NamedTuple):
    own_seconds: float
    total_seconds: float  # Including the nodes.
    records_digest: str


def build(swelkie, language, project):
    """Create a project with the solution, and return the path of its program."""
    template = TEMPLATES[language]
    command = [swelkie, "new", project, "--language", language]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    shutil.copyfile(TESTS / template.solution, project / template.main_file)
    subprocess.run(template.build, shell=True, check=True, cwd=project)
    return project / template.program


def measure(command, directory):
    """Run a command that must pass, and that stores its runs in `directory`."""
    store = directory / "store"
    with tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(command, cwd=directory, stdout=output, stderr=output)
        # Only procfs tells the time of a process from that of its children, so it must not be reaped.
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(") ")[2].split()
        if process.wait() != 0:
            output.seek(0)
            sys.exit(output.read())

    # The fields `utime`, `stime`, `cutime` and `cstime` of proc_pid_stat(5).
    seconds = [int(ticks) / os.sysconf("SC_CLK_TCK") for ticks in fields[11:15]]

    records = sorted({path.resolve() for path in store.rglob("*.jsonl")})
    assert records, "no run was stored"
    digest = hashlib.sha256()
    for path in records:
        digest.update(path.read_bytes())
    shutil.rmtree(store)
    return Measurement(sum(seconds[:2]), sum(seconds), digest.hexdigest())


def compare(binaries, arguments, rounds, directory):
    """Return a description of each binary's median times for one command."""
    turns = [
        [measure([binary, *arguments], directory) for binary in binaries] for _ in range(rounds)
    ]
    if len({run.records_digest for turn in turns for run in turn}) > 1:
        sys.exit(f"the records differ: swelkie {' '.join(map(str, arguments))}")

    descriptions = []
    for runs in zip(*turns):
        own = statistics.median(run.own_seconds for run in runs)
        total = statistics.median(run.total_seconds for run in runs)
        descriptions.append(f"{own:6.2f} s of {total:6.2f} s")
    return descriptions


def main():
    separator = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("binaries", nargs="+", type=os.path.abspath)
    parser.add_argument("--language", action="append", choices=TEMPLATES)
    parser.add_argument("--challenge", action="append", choices=CHALLENGES)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args(sys.argv[1:separator])
    options = ["--sim", "--seed", "1", "--jobs", "1", *sys.argv[separator + 1 :]]

    print("CPU time of Swelkie's own process, out of the total with the nodes")
    with tempfile.TemporaryDirectory() as temporary:
        for language in args.language or TEMPLATES:
            project = Path(temporary) / language
            program = build(args.binaries[0], language, project)
            for challenge in args.challenge or CHALLENGES:
                arguments = ["suite", f"glomers/{challenge}", "--bin", program, *options]
                columns = compare(args.binaries, arguments, args.rounds, project)
                print(f"{language:6} {challenge}", *columns, sep="   ", flush=True)


if __name__ == "__main__":
    main()
