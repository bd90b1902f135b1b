"""Runs tests of CPython or Go one after another, natively or as a simulated node.

Usage: runner.py JOB_DIRECTORY. The directory has `job.json`, which names a suite, the tests to
leave out, and the seconds to pause before a test. Each test appends two lines to `results.jsonl`: one
when it starts, and its outcome.
"""
import json
import os
import subprocess
import sys
import time
import unittest
from pathlib import Path

GO_TIMEOUT = 120


class Results:
    def __init__(self, path, pause):
        self.path = path
        self.pause = pause

    def start(self, test):
        time.sleep(self.pause)
        self.record(test, "started")

    def record(self, test, outcome, detail=""):
        # Some tests count or close file descriptors, so the file does not stay open.
        with open(self.path, "a") as file:
            print(json.dumps({"test": test, "outcome": outcome, "detail": detail[-2000:]}), file=file)


class PythonResult(unittest.TestResult):
    """Records the worst outcome of each test and its subtests."""

    def __init__(self, results):
        super().__init__()
        self.results = results

    def startTest(self, test):
        super().startTest(test)
        self.results.start(test.id())
        self.failures.clear()
        self.errors.clear()
        self.skipped.clear()

    def stopTest(self, test):
        super().stopTest(test)
        if problems := self.failures + self.errors:
            self.results.record(test.id(), "failed", problems[0][1])
        elif self.skipped:
            self.results.record(test.id(), "skipped", self.skipped[0][1])
        else:
            self.results.record(test.id(), "passed")


def flatten(suite):
    for each in suite:
        if isinstance(each, unittest.TestSuite):
            yield from flatten(each)
        else:
            yield each


def run_python(job, results):
    from test import support

    # This leaves out the tests that need much time or memory.
    support.use_resources = ["network"]
    support.verbose = 0
    tests = flatten(unittest.defaultTestLoader.loadTestsFromName(job["module"]))
    done = set(job["done"])
    unittest.TestSuite(test for test in tests if test.id() not in done).run(PythonResult(results))


def run_go(job, results):
    def execute(*arguments):
        return subprocess.run(
            [job["program"], *arguments], cwd=job["source"], text=True, errors="replace",
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )

    for name in execute("-test.list=^Test").stdout.split():
        test = f"{job['package']}.{name}"
        if test in job["done"]:
            continue

        results.start(test)
        process = execute("-test.short", "-test.v", f"-test.timeout={GO_TIMEOUT}s", f"-test.run=^{name}$")
        if process.returncode != 0:
            results.record(test, "failed", process.stdout[:2000])
        elif f"--- SKIP: {name} " in process.stdout:
            results.record(test, "skipped", process.stdout)
        else:
            results.record(test, "passed")


def answer_init():
    request = json.loads(sys.stdin.readline())
    body = {"type": "init_ok", "in_reply_to": request["body"]["msg_id"]}
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)


def main():
    directory = Path(sys.argv[1])
    if "SWELKIE_NODE" in os.environ:
        # The tests run in a child, so that they cannot disturb the node's own streams.
        answer_init()
        environment = {name: value for name, value in os.environ.items() if not name.startswith("SWELKIE_")}
        subprocess.run([sys.executable, *sys.argv], env=environment, stdin=subprocess.DEVNULL, stdout=sys.stderr)
        sys.stdin.read()
        return

    job = json.loads((directory / "job.json").read_text())
    os.chdir(directory / "scratch")
    os.environ.pop("PWD", None)
    results = Results(directory / "results.jsonl", job["pause"])
    (run_python if "module" in job else run_go)(job, results)
    results.record(None, "finished")


if __name__ == "__main__":
    main()
