#!/usr/bin/env python3
"""Tests the Python, Go and Rust templates. Needs Go, Cargo and the tracer.

    SWELKIE=target/debug/swelkie nodes/templates/tests/check.py [Python|Go|Rust]

Creates each project, and runs the command that `swelkie new` prints. Then replaces the echo node
with `probe.*`, which exposes each feature of the runtime, and with `glomers.*`.
"""

import json
import os
import queue
import shutil
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parent
SWELKIE = Path(os.environ["SWELKIE"]).resolve()
PATIENCE = 60  # Seconds to wait for something that must happen.
INIT = {"type": "init", "msg_id": 1, "node_id": "n0", "node_ids": ["n0", "n1", "n2"]}


def run(command, directory, expected_status=0):
    """Run a shell command that can call `swelkie`, and return its stdout."""
    environment = os.environ | {
        "PATH": f"{SWELKIE.parent}:{os.environ['PATH']}",
        "CARGO_PROFILE_DEV_DEBUG": "false",  # Debug information only slows down the builds.
    }
    result = subprocess.run(
        command, shell=True, cwd=directory, env=environment, capture_output=True, text=True
    )
    assert result.returncode == expected_status, f"$ {command}\n{result.stdout}{result.stderr}"
    return result.stdout


def encode(src, body):
    return json.dumps({"src": src, "dest": "n0", "body": body}) + "\n"


class NodeProcess:
    """A running node n0. The test plays the clients, the other nodes and the services."""

    def __init__(self, program):
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(program, stdin=pipe, stdout=pipe, stderr=pipe, text=True)
        self.lines = queue.Queue()
        self.reader = threading.Thread(target=self._read_output)
        self.reader.start()

    def _read_output(self):
        for line in self.process.stdout:
            self.lines.put(line)

    def send(self, src, body):
        self.process.stdin.write(encode(src, body))
        self.process.stdin.flush()

    def receive(self, dest):
        """Return the body of the next message, which must go to `dest`."""
        message = json.loads(self.lines.get(timeout=PATIENCE))
        assert (message["src"], message["dest"]) == ("n0", dest), message
        return message["body"]

    def request(self, message_type, **fields):
        self.send("c1", {"type": message_type, "msg_id": 7, **fields})

    def stop(self):
        self.process.kill()
        self.reader.join()
        self.process.__exit__(None, None, None)


class TemplateTests:
    """The tests that every template must pass. A subclass describes the template."""

    language = None
    extension = None
    main_file = None
    program = None
    build = None  # A shell command, which also rejects warnings and unformatted code.

    @classmethod
    def setUpClass(cls):
        temporary = tempfile.TemporaryDirectory()
        cls.addClassCleanup(temporary.cleanup)
        parent = Path(temporary.name)
        cls.project = parent / "my node"

        # The project must build inside a Cargo workspace that does not list it.
        (parent / "Cargo.toml").write_text('[workspace]\nresolver = "3"\n')
        instructions = run(f"swelkie new 'my node' --language {cls.language}", parent)
        cls.first_output = run(instructions.splitlines()[-1], parent)
        cls.suite_output = run("swelkie suite suite.toml --sim", cls.project)
        run(cls.build, cls.project)

        cls.probe = cls.build_variant("probe")
        cls.glomers = cls.build_variant("glomers")

    @classmethod
    def build_variant(cls, name):
        """Build the project with another main file, and return a copy of the program."""
        shutil.copyfile(TESTS / f"{name}.{cls.extension}", cls.project / cls.main_file)
        run(cls.build, cls.project)
        return shutil.copy(cls.project / cls.program, cls.project / name)

    def launch(self):
        node = NodeProcess(self.probe)
        self.addCleanup(node.stop)
        return node

    def start(self):
        node = self.launch()
        node.send("c0", INIT)
        self.assertEqual(node.receive("c0"), {"type": "init_ok", "in_reply_to": 1})
        return node

    def ask_kv(self, node, request_type, service_reply):
        """Return the request that the node makes to lin-kv, and the node's reply to the client."""
        node.request(request_type)
        request = node.receive("lin-kv")
        node.send("lin-kv", service_reply | {"in_reply_to": request.pop("msg_id")})
        return request, node.receive("c1")

    def test_printed_command_passes_the_first_challenge(self):
        self.assertRegex(self.first_output, "^Passed: glomers/1")

    def test_passes_its_own_suite(self):
        self.assertRegex(self.suite_output, "^Passed: .* 2 of 2 runs")

    def test_message_before_init_is_handled_after_it(self):
        node = self.launch()
        node.send("c0", {"type": "identify", "msg_id": 2})
        node.send("c0", INIT)
        replies = {body["type"]: body for body in [node.receive("c0"), node.receive("c0")]}
        self.assertEqual(replies["identify_ok"]["id"], "n0")
        self.assertEqual(replies["identify_ok"]["node_ids"], ["n0", "n1", "n2"])
        self.assertEqual(replies["identify_ok"]["peers"], ["n1", "n2"])

    def test_errors_are_sent_only_to_requests(self):
        node = self.start()
        node.send("n1", {"type": "unknown"})
        node.request("unknown")
        self.assertEqual(node.receive("c1")["code"], 10)

        node.request("reject")
        expected = {"type": "error", "code": 11, "text": "not now", "in_reply_to": 7}
        self.assertEqual(node.receive("c1"), expected)

    def test_concurrent_rpcs_get_their_own_replies(self):
        node = self.start()
        pings = {}
        for client in ["c1", "c2"]:
            node.send(client, {"type": "call", "msg_id": 7, "timeout_ms": PATIENCE * 1000})
            pings[client] = node.receive("n1")["msg_id"]

        for client in ["c2", "c1"]:
            pong = {"type": "ping_ok", "in_reply_to": pings[client], "for": client}
            node.send("n1", pong)
            node.send("n1", pong)  # The network may duplicate a message.
            self.assertEqual(node.receive(client)["reply"], pong)

    def test_rpc_times_out_and_ignores_the_late_reply(self):
        node = self.start()
        node.request("call", timeout_ms=20)
        ping = node.receive("n1")
        self.assertEqual(node.receive("c1")["code"], 0)

        node.send("n1", {"type": "ping_ok", "in_reply_to": ping["msg_id"]})
        node.request("identify")
        self.assertEqual(node.receive("c1")["type"], "identify_ok")

    def test_restarted_node_uses_new_message_ids(self):
        msg_ids = set()
        for _ in range(2):
            node = self.start()
            node.request("call", timeout_ms=20)
            msg_ids.add(node.receive("n1")["msg_id"])
        self.assertEqual(len(msg_ids), 2)

    def test_timer_repeats_after_errors(self):
        node = self.start()
        node.send("c1", {"type": "start_ticking"})
        for _ in range(3):
            self.assertEqual(node.receive("n1")["type"], "tick")

    def test_kv_read(self):
        node = self.start()
        request, reply = self.ask_kv(node, "kv_read", {"type": "read_ok", "value": [1]})
        self.assertEqual(request, {"type": "read", "key": "x"})
        self.assertEqual(reply["value"], [1])

        _, reply = self.ask_kv(node, "kv_read", {"type": "error", "code": 20})
        self.assertIsNone(reply["value"])
        _, reply = self.ask_kv(node, "kv_read", {"type": "error", "code": 11})
        self.assertEqual(reply["code"], 11)

    def test_kv_write(self):
        request, reply = self.ask_kv(self.start(), "kv_write", {"type": "write_ok"})
        self.assertEqual(request, {"type": "write", "key": "x", "value": 1})
        self.assertEqual(reply["type"], "kv_write_ok")

    def test_kv_cas(self):
        node = self.start()
        request, reply = self.ask_kv(node, "kv_cas", {"type": "cas_ok"})
        expected = {"type": "cas", "key": "x", "from": 1, "to": 2, "create_if_not_exists": True}
        self.assertEqual(request, expected)
        self.assertIs(reply["swapped"], True)

        _, reply = self.ask_kv(node, "kv_cas", {"type": "error", "code": 22})
        self.assertIs(reply["swapped"], False)
        # After a timeout, the value may have been set, so the result must not be false.
        _, reply = self.ask_kv(node, "kv_cas", {"type": "error", "code": 0})
        self.assertEqual(reply["code"], 0)

    def test_large_message(self):
        node = self.start()
        payload = "é" * 500_000
        node.request("echo", echo=payload)
        self.assertEqual(node.receive("c1")["echo"], payload)

    def test_bug_crashes_the_node(self):
        node = self.start()
        node.request("crash")
        self.assertNotEqual(node.process.wait(PATIENCE), 0)
        self.assertIn("deliberate bug", node.process.stderr.read())

    def test_exits_at_end_of_input_despite_timers_and_rpcs(self):
        node = self.start()
        node.request("call", timeout_ms=2 * PATIENCE * 1000)
        node.request("start_ticking")
        node.process.stdin.close()
        self.assertEqual(node.process.wait(PATIENCE), 0)

    def test_answers_all_requests_in_a_file(self):
        requests = encode("c0", INIT) + encode("c1", {"type": "identify", "msg_id": 2})
        (self.project / "input").write_text(requests.rstrip())
        self.assertEqual(len(run("./probe < input", self.project).splitlines()), 2)

    def test_swelkie_reads_the_assertions(self):
        command = "swelkie test -w echo --bin ./probe --sim --node-count 2 --time-limit 3 --seed 1"
        output = run(command, self.project, expected_status=1)
        for expected in ["`fails` failed", "some details", "`differs` failed", "2 held and 2 failed"]:
            self.assertIn(expected, output)
        self.assertRegex(output, "never true +`uncovered`\n")

    def test_ticks_of_the_watchdog_do_not_change_a_run(self):
        # Only a debug build of Swelkie reads the variable.
        test = "swelkie test -w broadcast --bin ./glomers --sim --seed 1 --time-limit 3 --no-report"
        run(f"{test} --rate 50 --store normal", self.project)
        run(f"SWELKIE_TEST_FAST_TICKS=1 {test} --rate 50 --store fast", self.project)
        for name in ["history.jsonl", "messages.jsonl"]:
            run(f"cmp normal/latest/{name} fast/latest/{name}", self.project)

    def test_glomers(self):
        # A lower rate keeps the test short. The limits of 3d and 3e need the full rate.
        for challenge in ["1", "2", "3c", "4", "5b", "6c"]:
            with self.subTest(challenge):
                options = "--bin ./glomers --sim --seed 1 --rate 10"
                run(f"swelkie suite glomers/{challenge} {options}", self.project)


class Python(TemplateTests, unittest.TestCase):
    language = "python"
    extension = "py"
    main_file = "node.py"
    program = "node.py"
    build = "python3 -W error -m py_compile node.py runtime.py"


class Go(TemplateTests, unittest.TestCase):
    language = "go"
    extension = "go"
    main_file = "main.go"
    program = "node"
    build = 'go vet && go build && test -z "$(gofmt -l .)"'


class Rust(TemplateTests, unittest.TestCase):
    language = "rust"
    extension = "rs"
    main_file = "src/main.rs"
    program = "target/debug/node"
    build = (
        "cargo fmt --check && cargo clippy --target-dir target -- -D warnings"
        " && cargo build --target-dir target"
    )


class Adapter(unittest.TestCase):
    """Tests the `Adapter` of the Python runtime, through adapter.py."""

    def setUp(self):
        runtime = TESTS.parent / "python"
        self.node = NodeProcess(["env", f"PYTHONPATH={runtime}", TESTS / "adapter.py"])
        self.addCleanup(self.node.stop)
        self.init_ok = self.call("init", node_id="n0", node_ids=["n0"])

    def call(self, message_type, **fields):
        self.node.request(message_type, **fields)
        return self.node.receive("c1")

    def test_init_is_retried_and_lists_the_actions(self):
        self.assertEqual(self.init_ok["actions"], ["identify"])

    def test_connection_is_reused_until_it_fails(self):
        self.assertEqual(self.call("reject", code=22)["code"], 22)
        self.assertEqual(self.call("identify")["number"], 2)

        error = self.call("throw")
        self.assertEqual(error["code"], 13)
        self.assertRegex(error["text"], r"TimeoutError: too slow \(adapter.py:\d+\)")

        # The third connection is refused, which is a definite error.
        self.assertEqual(self.call("identify")["code"], 11)
        self.assertEqual(self.call("identify")["number"], 4)
        self.call("reject", code=11)
        self.assertEqual(self.call("identify")["number"], 5)

    def test_stuck_handlers_delay_neither_requests_nor_the_exit(self):
        # A default thread pool has at most 32 threads.
        for _ in range(40):
            self.node.request("hang")
        self.assertEqual(self.node.receive("c1")["code"], 11)  # The third connection.
        self.assertEqual(self.call("reject", code=22)["code"], 22)

        self.node.process.stdin.close()
        self.assertEqual(self.node.process.wait(PATIENCE), 0)


if __name__ == "__main__":
    unittest.main()
