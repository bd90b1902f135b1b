#!/usr/bin/env python3
"""Runs tests of CPython and Go natively and in a simulated node, and compares them test by test.

Fails if a test differs in a way that `expected.txt` does not list. Needs what `.ci/install systems`
installs.
"""
import argparse
import fnmatch
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
PYTHON = "/usr/bin/python3"
PYTHON_MODULES = """
    socket socketserver select selectors poll epoll signal _test_eintr file_eintr time subprocess os
    posix fcntl fork1 wait3 wait4 thread threading threadsignals asyncio.test_events
    asyncio.test_base_events asyncio.test_sendfile asyncio.test_server asyncio.test_sock_lowlevel
    asyncio.test_sslproto asyncio.test_streams asyncio.test_subprocess asyncio.test_tasks
    asyncio.test_threads asyncio.test_timeouts asyncio.test_unix_events asyncio.test_waitfor
""".split()
GO_PACKAGES = ["net", "os", "os/exec", "os/signal", "time"]
# The limits in seconds for one attempt at a suite.
VIRTUAL_TIME_LIMIT = 1200
REAL_TIME_LIMIT = 600
NOBODY = 65534


def isolated(command):
    """Wraps a command so that it has no privileges, its own host name, and only IPv4 on loopback.

    Some of the tests set the clock and the host name if they are allowed to.
    """
    drop = ["setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
    if os.getuid() == 0:
        unshare = ["unshare", "--net", "--uts"]
        drop += [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
    else:
        unshare = ["unshare", "--net", "--uts", "--map-current-user", "--keep-caps"]
    setup = 'ip link set lo up && { ip -6 address flush dev lo; exec "$@"; }'
    # A background job inherits an ignored SIGINT, which some of the tests need.
    return [*unshare, "sh", "-c", setup, "sh", *drop, "env", "--default-signal", *command]


def python_suite(name):
    if name.startswith("asyncio."):
        return {"module": f"test.test_{name}"}
    return {"module": f"test.{name}" if name.startswith("_") else f"test.test_{name}"}


def go_suite(package, go, work):
    """Compiles the tests of a package, and copies its directory, in which they expect to run."""
    root = Path(subprocess.check_output([go, "env", "GOROOT"], text=True).strip())
    program = work / f"{package.replace('/', '-')}.test"
    subprocess.run([go, "test", "-c", "-o", program, package], env={**os.environ, "CGO_ENABLED": "0"}, check=True)

    source = work / "go" / "src" / package
    shutil.copytree(root / "src" / package, source, dirs_exist_ok=True)
    shutil.copytree(root / "lib" / "time", work / "go" / "lib" / "time", dirs_exist_ok=True)
    return {"package": package, "program": str(program), "source": str(source)}


def attempt(suite, done, work, swelkie):
    """Runs the tests of a suite that are not `done`, until one of them hangs or ends the run.

    Returns the recorded lines, and the outcome of a test that has started but not ended.
    """
    directory = Path(tempfile.mkdtemp(dir=work))
    # The simulator takes a node for stuck if it computes for seconds while no virtual time passes.
    pause = 0.1 if swelkie else 0
    (directory / "job.json").write_text(json.dumps({**suite, "done": done, "pause": pause}))
    (directory / "scratch").mkdir()
    (directory / "results.jsonl").touch()
    if os.getuid() == 0:
        for path in [directory, *directory.iterdir()]:
            os.chown(path, NOBODY, NOBODY)

    runner = [str(work / "runner.py"), str(directory)]
    command = [PYTHON, *runner]
    if swelkie:
        options = f"test -w none --sim --node-count 1 --seed 1 --no-report --time-limit {VIRTUAL_TIME_LIMIT}"
        command = [swelkie, *options.split(), "--store", "store", "--bin", PYTHON, "--", *runner]

    environment = {"PATH": "/usr/sbin:/usr/bin:/bin", "HOME": str(directory), "LANG": "C.UTF-8"}
    with open(directory / "output", "w") as output:
        process = subprocess.Popen(
            isolated(command), cwd=directory, env=environment, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=output, stderr=output,
        )
    try:
        process.wait(REAL_TIME_LIMIT)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    ending = {"outcome": "aborted", "detail": (directory / "output").read_text(errors="replace")[-2000:]}
    report = directory / "store" / "latest" / "results.json"
    if report.exists():
        for anomaly in json.loads(report.read_text()).get("anomalies", []):
            if anomaly["kind"] == "simulator-limit":
                ending = {"outcome": "limit", "detail": anomaly["text"]}
    lines = (directory / "results.jsonl").read_text().splitlines()
    return [json.loads(line) for line in lines], ending


def run_suite(suite, work, swelkie, results):
    """Adds the tests that `results` lacks, natively or under the program `swelkie`, and returns it."""
    while True:
        lines, ending = attempt(suite, list(results), work, swelkie)
        if not lines:
            sys.exit(f"error: no test of {suite} has started:\n{ending['detail']}")

        for line in lines:
            if line["outcome"] == "finished":
                return results
            results[line["test"]] = ending if line["outcome"] == "started" else line


def run_both(suite, work, swelkie):
    """Returns the native and the simulated results of a suite."""
    simulated = run_suite(suite, work, swelkie, {})
    native = run_suite(suite, work, None, {})

    # A native test may fail only because the machine is busy, so it gets a second chance.
    for test, result in simulated.items():
        if result["outcome"] == "passed" and native.get(test, {}).get("outcome") in ("failed", "aborted"):
            del native[test]
    return run_suite(suite, work, None, native), simulated


def read_expected():
    """Returns the pattern and the simulated outcome of each expected difference."""
    lines = (HERE / "expected.txt").read_text().splitlines()
    return [tuple(line.split()) for line in lines if line and not line.startswith("#")]


def compare(native, simulated):
    """Prints the unexpected differences and a summary. Returns `True` if there are none."""
    expected = read_expected()
    same = known = unexpected = 0
    for test in sorted(native.keys() | simulated.keys()):
        missing = {"outcome": "missing", "detail": ""}
        first, second = native.get(test, missing), simulated.get(test, missing)
        if second["outcome"] == first["outcome"]:
            same += 1
        elif any(outcome == second["outcome"] and fnmatch.fnmatchcase(test, pattern) for outcome, pattern in expected):
            known += 1
        else:
            unexpected += 1
            print(f"{test}: {first['outcome']} natively, {second['outcome']} in simulation")
            for line in (second["detail"] or first["detail"]).strip().splitlines()[-12:]:
                print(f"    {line}")

    print(f"{same} tests have the same outcome, {known} differ as expected, and {unexpected} unexpectedly")
    return unexpected == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("swelkie", type=Path, help="the program to test")
    parser.add_argument("--go", default="go", help="the Go toolchain whose tests to run")
    parser.add_argument("--only", nargs="+", metavar="SUITE", help="run only these, such as signal or go:os/exec")
    arguments = parser.parse_args()
    names = arguments.only or PYTHON_MODULES + [f"go:{package}" for package in GO_PACKAGES]

    with tempfile.TemporaryDirectory() as directory:
        # The unprivileged user may have no access to the checkout.
        work = Path(directory)
        work.chmod(0o755)
        swelkie = shutil.copy(arguments.swelkie, work / "swelkie")
        shutil.copy(HERE / "runner.py", work)
        suites = [
            go_suite(name.removeprefix("go:"), arguments.go, work) if name.startswith("go:") else python_suite(name)
            for name in names
        ]

        native, simulated = {}, {}
        # Native tests mostly sleep.
        with ThreadPoolExecutor(2 * os.cpu_count()) as pool:
            for first, second in pool.map(lambda suite: run_both(suite, work, swelkie), suites):
                native.update(first)
                simulated.update(second)
    sys.exit(0 if compare(native, simulated) else 1)


if __name__ == "__main__":
    main()
