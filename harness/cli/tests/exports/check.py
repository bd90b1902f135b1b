#!/usr/bin/env python3
"""Validates exported files with third-party tools.

    python3 -m venv target/exports-venv
    target/exports-venv/bin/pip install -r harness/cli/tests/exports/requirements.txt
    export SWELKIE_SCHEMA_CASES=$(mktemp -d)
    cargo test --workspace schema
    target/exports-venv/bin/python harness/cli/tests/exports/check.py --swelkie target/debug/swelkie

DuckDB reads the run's JSONL files and runs the queries in the guide.
edn_format reads the files that are written for Maelstrom's scripts.
jsonschema checks the schemas of schedules and suites against the files that the Rust tests gave to
the parsers, which those tests record in $SWELKIE_SCHEMA_CASES.
"""
import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import duckdb
import edn_format
import jsonschema

HERE = pathlib.Path(__file__).resolve().parent
NODES = HERE.parent / "nodes"
GUIDE = HERE.parents[2] / "guide" / "files.md"
# Arguments of each run. The files of the "truncated" run are damaged afterwards.
SIM = ["--builtin", "flood-retry", "--sim", "--time-limit", "20", "--latency", "20"]
LIVE = ["--time-limit", "3", "--latency", "5", "--nemesis-interval", "500ms", "--recovery", "3s"]
RUNS = {
    "faulty simulation": [*SIM, "--seed", "4", "--nemesis", "partition,loss,duplicate,kill,pause", "--nemesis-interval", "2s"],
    "services": ["-w", "g-counter", "--builtin", "g-counter", "--sim", "--time-limit", "5", "--seed", "1", "--nemesis", "kill"],
    "gossip.py": ["--bin", str(NODES / "gossip.py"), *LIVE, "--seed", "2", "--nemesis", "partition,kill,pause"],
    "hostile_messages.py": ["--bin", str(NODES / "hostile_messages.py"), *LIVE, "--seed", "5", "--nemesis", "partition,duplicate"],
    "journal full": [*SIM, "--seed", "6", "--nemesis", "partition", "--journal-limit", "20KiB"],
    "without messages": [*SIM, "--seed", "7", "--no-messages", "--nemesis", "partition"],
    "transactions": ["-w", "txn-list-append", "--builtin", "broken-lost-update", "--sim", "--run-to-end", "--time-limit", "5", "--latency", "100", "--seed", "1"],
    "kafka": ["-w", "kafka", "--builtin", "kafka", "--sim", "--time-limit", "5", "--seed", "1"],
    "odd_ids.py": ["-w", "unique-ids", "--bin", str(NODES / "odd_ids.py"), "--node-count", "1", "--time-limit", "1", "--rate", "50", "--seed", "1"],
    "truncated": [*SIM, "--seed", "8", "--nemesis", "kill,partition", "--nemesis-interval", "2s"],
}


class Checks:
    """Collects failed checks instead of stopping at the first one."""

    def __init__(self):
        self.count, self.failures = 0, []

    def expect(self, condition, text):
        self.count += 1
        if not condition:
            self.failures.append(text)
            print(f"  FAILED: {text}")

    def equal(self, found, expected, text):
        self.expect(found == expected, f"{text}: expected {expected!r}, found {found!r}"[:600])


def truncate(run):
    """Mimics a killed harness, which leaves incomplete last lines."""
    for name in ["history.jsonl", "messages.jsonl"]:
        text = (run / name).read_bytes()
        (run / name).write_bytes(text[: len(text) * 2 // 3 + 7])


def journal(run, name):
    """Parses a JSONL file of a run, skipping an incomplete last line."""
    lines = []
    for line in (run / name).read_text(encoding="utf-8").split("\n"):
        try:
            lines.append(json.loads(line))
        except json.JSONDecodeError:
            pass
    return lines


def jsonl(check, run, is_truncated):
    """Reads the run's JSONL files with DuckDB, as the guide describes."""
    for name in ["history.jsonl", "messages.jsonl"]:
        lines = journal(run, name)
        if lines:
            read = f"read_json('{run / name}', format = 'newline_delimited', ignore_errors = true, sample_size = -1)"
            incomplete = 1 if is_truncated else 0
            count = duckdb.sql(f"select count(*) from {read} where time is not null").fetchall()[0][0]
            check.expect(len(lines) - incomplete <= count <= len(lines), f"{name}: {count} of {len(lines)} lines")


def from_edn(value):
    """Converts parsed EDN to the value that the same data has in JSON."""
    if isinstance(value, edn_format.Keyword):
        return value.name
    if isinstance(value, edn_format.ImmutableDict):
        return {from_edn(key): from_edn(item) for key, item in value.items()}
    if isinstance(value, (edn_format.ImmutableList, tuple)):
        return [from_edn(item) for item in value]
    return value


def edn(check, run):
    """Compares the EDN files with the JSON files."""
    results = from_edn(edn_format.loads((run / "results.edn").read_text()))
    report = json.loads((run / "results.json").read_text())
    metrics, verdicts = report["metrics"], {"valid": True, "invalid": False, "unknown": "unknown"}
    check.equal(results["valid?"], verdicts[report["validity"]], "results.edn: verdict")
    workload = report.get("workload_verdict", {"validity": "unknown"})
    check.equal(results["workload"]["valid?"], verdicts[workload["validity"]], "results.edn: workload")
    check.equal(results["stats"]["ok-count"], metrics["ops.ok"], "results.edn: operations")
    check.equal(results["net"]["all"]["msg-count"], metrics["net.all.msgs"], "results.edn: messages")
    if "net.servers.msgs-per-op" in metrics:
        error = results["net"]["servers"]["msgs-per-op"] - metrics["net.servers.msgs-per-op"]
        check.expect(abs(error) < 1e-4, f"results.edn: msgs-per-op differs by {error}")
    events = from_edn(tuple(edn_format.loads_all((run / "history.edn").read_text(encoding="utf-8"))))
    fields = lambda events: [[event.get(key) for key in ("time", "type", "process", "value", "error")] for event in events]
    check.equal(fields(events), fields(journal(run, "history.jsonl")), "history.edn")


def guide_queries(check, run):
    """Runs each SQL example of the guide in the run's directory."""
    queries = re.findall(r"```sql\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    check.expect(queries, "the guide has SQL examples")
    with contextlib.chdir(run):
        for query in queries:
            check.expect(duckdb.sql(query).fetchall(), f"the guide's query returns rows: {query}")


def schema(check, swelkie, name):
    """Checks that a JSON Schema is well formed, and accepts the same files as the parser."""
    generated = json.loads(subprocess.check_output([swelkie, "generate", "schema", name]))
    jsonschema.Draft202012Validator.check_schema(generated)
    validator = jsonschema.Draft202012Validator(generated)

    path = pathlib.Path(os.environ["SWELKIE_SCHEMA_CASES"]) / f"{name}.jsonl"
    cases = [json.loads(line) for line in path.read_bytes().splitlines()]
    check.equal({case["valid"] for case in cases}, {False, True}, f"{name} schema: verdicts of the recorded cases")
    for case in cases:
        errors = [error.message for error in validator.iter_errors(case["document"])]
        if case["valid"]:
            check.expect(not errors, f"the {name} schema rejects {case['document']}: {errors}")
        else:
            check.expect(errors, f"the {name} schema accepts {case['document']}")
    print(f"{name} schema: {len(cases)} cases")


def main():
    arguments = argparse.ArgumentParser()
    arguments.add_argument("--swelkie", default="target/debug/swelkie")
    arguments.add_argument("--only", help="check only the run with this name, or `schemas`")
    arguments.add_argument("--keep", help="keep the runs in this directory", type=pathlib.Path)
    arguments = arguments.parse_args()
    swelkie = str(pathlib.Path(arguments.swelkie).resolve())
    store = arguments.keep or pathlib.Path(tempfile.mkdtemp(prefix="swelkie-exports-"))
    store.mkdir(parents=True, exist_ok=True)
    maelstrom = store / "maelstrom"
    maelstrom.unlink(missing_ok=True)
    maelstrom.symlink_to(swelkie)
    check = Checks()
    if arguments.only in (None, "schemas"):
        if "SWELKIE_SCHEMA_CASES" not in os.environ:
            sys.exit("SWELKIE_SCHEMA_CASES is not set; see the header of this script")
        schema(check, swelkie, "faults")
        schema(check, swelkie, "suite")
    for name, flags in RUNS.items():
        if arguments.only not in (None, name):
            continue
        before, directory = check.count, store / re.sub(r"\W", "-", name)
        workload = [] if "-w" in flags else ["-w", "broadcast"]
        command = [maelstrom, "test", *workload, *flags, "--store", directory, "-q"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=300)
        if result.returncode not in (0, 1, 2):
            raise RuntimeError(f"{command}: {result.returncode}\n{result.stderr[-2000:]}")
        run = (directory / "latest").resolve()
        edn(check, run)
        if name == "truncated":
            truncate(run)
        jsonl(check, run, name == "truncated")
        if name == "faulty simulation":
            guide_queries(check, run)
        print(f"{name}: {check.count - before} checks")
    if not arguments.keep:
        shutil.rmtree(store)
    print(f"{check.count} checks, {len(check.failures)} failed")
    return 1 if check.failures else 0


if __name__ == "__main__":
    sys.exit(main())
