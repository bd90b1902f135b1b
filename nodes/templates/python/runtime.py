"""A small runtime for nodes that speak Maelstrom's protocol. It is yours to change.

Handlers and timers are asyncio tasks on one thread. They interleave only at an `await`, so state
needs no lock, but it can change during any `await`. An `Adapter` may also have blocking handlers.

Stdout carries the messages. To print anything else, use `log`.
"""

import asyncio
import concurrent.futures
import contextlib
import inspect
import itertools
import json
import os
import selectors
import sys
import time
import traceback
from typing import NamedTuple

# Error codes. After TIMEOUT or CRASH, the request may or may not take effect. The other codes
# promise that it never will.
TIMEOUT = 0
NOT_SUPPORTED = 10
TEMPORARILY_UNAVAILABLE = 11
MALFORMED_REQUEST = 12
CRASH = 13
ABORT = 14
KEY_DOES_NOT_EXIST = 20
PRECONDITION_FAILED = 22
TXN_CONFLICT = 30

RPC_TIMEOUT = 1.0  # Seconds to wait for a reply, by default.
EXIT_TIMEOUT = 0.5  # Seconds to wait for running handlers at the end of the input.
READY_INTERVAL = 0.2  # Seconds between an adapter's attempts at `init`.


class Message(NamedTuple):
    src: str
    body: dict


class RPCError(Exception):
    """An error reply. `Node.rpc` raises it, and a handler raises it to reject a request."""

    def __init__(self, code, text):
        super().__init__(f"error {code}: {text}")
        self.code = code
        self.text = text


class Node:
    """One node of the cluster. Register handlers and timers, then call `run`."""

    def __init__(self):
        self.id = None  # Set by `init`, like the two lists.
        self.node_ids = []
        self.peers = []  # All nodes but this one.

        # Unlike the default selector, this one also accepts a file as stdin.
        self._loop = asyncio.SelectorEventLoop(selectors.SelectSelector())
        asyncio.set_event_loop(self._loop)
        self._partial_line = b""
        self._initialized = asyncio.Event()
        self._handlers = {"init": _acknowledge}
        self._tasks = set()
        self._timers = set()
        self._pending = {}  # msg_id -> future for the body of the reply
        # Start at the current time, so that a restarted node does not mistake a late reply to its
        # previous life for the reply to a new request.
        self._msg_ids = itertools.count(time.time_ns() // 1000)

    def on(self, message_type):
        """Register the decorated async function as the handler of a message type.

        The handler receives a `Message`. If that has a `msg_id`, the node replies with the type
        `<type>_ok` and the fields that the handler returns, or with the `RPCError` that it raises.
        Any other exception crashes the node. A handler for `init` is optional.
        """

        def register(handler):
            self._handlers[message_type] = handler
            return handler

        return register

    def every(self, seconds):
        """Call the decorated async function repeatedly after `init`, pausing before each call."""

        def register(callback):
            timer = _supervise(self._repeat(seconds, callback), callback)
            self._timers.add(self._loop.create_task(timer))
            return callback

        return register

    def spawn(self, coroutine):
        """Run a coroutine in the background. An `RPCError` is logged; other exceptions crash."""
        task = self._loop.create_task(_supervise(coroutine))
        # The event loop keeps only a weak reference to a task.
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def send(self, dest, body):
        """Send a message without waiting for a reply."""
        _write_json(sys.stdout, {"src": self.id, "dest": dest, "body": body})

    async def rpc(self, dest, body, timeout=RPC_TIMEOUT):
        """Send a request and return the body of its reply.

        Raise `RPCError` for an error reply, or with the code TIMEOUT after `timeout` seconds.
        """
        msg_id = next(self._msg_ids)
        self._pending[msg_id] = self._loop.create_future()
        try:
            self.send(dest, body | {"msg_id": msg_id})
            reply = await asyncio.wait_for(self._pending[msg_id], timeout)
        except asyncio.TimeoutError:
            raise RPCError(TIMEOUT, f"{dest} did not reply to {body['type']}") from None
        finally:
            del self._pending[msg_id]

        if reply["type"] == "error":
            raise RPCError(reply["code"], reply.get("text", ""))
        return reply

    def run(self):
        """Handle messages until the end of the input."""
        self._loop.add_reader(sys.stdin, self._read_input)
        self._loop.run_forever()
        self._loop.run_until_complete(self._shut_down())
        self._loop.close()

    def _read_input(self):
        chunk = os.read(sys.stdin.fileno(), 65536)
        if not chunk:
            self._loop.remove_reader(sys.stdin)
            self._loop.stop()
            chunk = b"\n"  # The last line may lack its newline.

        *lines, self._partial_line = (self._partial_line + chunk).split(b"\n")
        for line in lines:
            if line.strip():
                self.spawn(self._receive(line))

    async def _receive(self, line):
        envelope = json.loads(line)
        message = Message(envelope["src"], envelope["body"])

        if "in_reply_to" in message.body:
            # A reply that is late or duplicated finds nobody waiting.
            future = self._pending.get(message.body["in_reply_to"])
            if future is not None and not future.done():
                future.set_result(message.body)
        elif message.body["type"] == "init":
            self.id = message.body["node_id"]
            self.node_ids = message.body["node_ids"]
            self.peers = [other for other in self.node_ids if other != self.id]
            self._initialized.set()
            await self._handle(message)
        else:
            await self._initialized.wait()
            await self._handle(message)

    async def _handle(self, request):
        handler = self._handlers.get(request.body["type"], _reject)
        await _supervise(self._reply(request, handler), handler)

    async def _reply(self, request, handler):
        message_type = request.body["type"]
        try:
            fields = await handler(request) or {}
            reply = {"type": f"{message_type}_ok"} | fields
        except RPCError as error:
            log(f"{message_type} from {request.src} failed: {error}")
            reply = {"type": "error", "code": error.code, "text": error.text}

        if "msg_id" in request.body:
            self.send(request.src, reply | {"in_reply_to": request.body["msg_id"]})

    async def _repeat(self, seconds, callback):
        await self._initialized.wait()
        while True:
            await asyncio.sleep(seconds)
            await _supervise(callback(), callback)

    async def _shut_down(self):
        for timer in self._timers:
            timer.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=EXIT_TIMEOUT)

        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, *self._timers, return_exceptions=True)


async def _acknowledge(request):
    return {}


async def _reject(request):
    raise RPCError(NOT_SUPPORTED, f"no handler for {request.body['type']}")


async def _supervise(coroutine, handler=None):
    try:
        await coroutine
    except RPCError as error:
        log(f"a background task failed: {error}")
    except Exception as error:
        # This is a bug. asyncio would carry on, but Swelkie reports a crash with its traceback.
        _print_traceback(error, handler)
        os._exit(1)


def _print_traceback(error, handler):
    """Print the frames of your own code, or else the handler whose result caused the error."""
    report = traceback.TracebackException.from_exception(error)
    libraries = (__file__, os.path.dirname(traceback.__file__))
    frames = [frame for frame in report.stack if not frame.filename.startswith(libraries)]
    if not frames and (code := getattr(handler, "__code__", None)):
        frames = [traceback.FrameSummary(code.co_filename, code.co_firstlineno, code.co_name)]
    if frames:
        report.stack[:] = frames
    log("".join(report.format()).rstrip())


class Adapter:
    """The client of one server, for `swelkie test --server`. Register handlers, then call `run`.

    `connect(host)` returns a connection to the server. Each handler gets a connection that no other
    handler is using. `connect` and the handlers run in threads, unless they are async functions.

    Clients wait `rpc_timeout` seconds for a reply. Give connections a shorter timeout, so that
    clients learn why a request failed.
    """

    def __init__(self, connect):
        self.rpc_timeout = RPC_TIMEOUT  # Set by `init`, before the first connection.
        self._connect = connect
        self._idle_connections = []
        self._handlers = {"init": lambda connection, body: None}
        self._actions = []
        # With a limit, stuck requests could keep later ones from starting.
        self._threads = concurrent.futures.ThreadPoolExecutor(max_workers=sys.maxsize)

        self._node = Node()
        self._node.on("init")(self._initialize)
        self._node.on("topology")(_acknowledge)

    def on(self, request_type):
        """Register the decorated function as the handler of a request type.

        The handler receives a connection and the request's body. It returns the fields of the
        reply, or raises `RPCError`. Any other exception counts as CRASH: the request may or may not
        take effect. After CRASH, TIMEOUT or TEMPORARILY_UNAVAILABLE, the connection is closed.
        `init` is retried until it succeeds.
        """

        def register(handler):
            self._handlers[request_type] = handler
            if request_type != "init":
                self._node.on(request_type)(self._forward)
            return handler

        return register

    def action(self, request_type):
        """Like `on`, but also offer the request to `--nemesis operator` and `swelkie hunt`."""
        self._actions.append(request_type)
        return self.on(request_type)

    def run(self):
        """Handle requests until the end of the input, and exit."""
        self._node.run()
        os._exit(0)  # A normal exit would wait for stuck threads.

    async def _initialize(self, request):
        self.rpc_timeout = request.body.get("rpc_timeout", RPC_TIMEOUT)
        last_error = None
        while True:
            try:
                await self._forward(request)
                return {"actions": self._actions}
            except RPCError as error:
                if error.text != last_error:
                    log(f"waiting for {self._node.id}: {error.text}")
                last_error = error.text
            await asyncio.sleep(READY_INTERVAL)

    async def _forward(self, request):
        if self._idle_connections:
            connection = self._idle_connections.pop()
        else:
            # The request has not been sent yet, so an error is definite.
            connection = await self._call(TEMPORARILY_UNAVAILABLE, self._connect, self._node.id)

        handler = self._handlers[request.body["type"]]
        try:
            fields = await self._call(CRASH, handler, connection, request.body)
        except RPCError as error:
            if error.code not in (CRASH, TIMEOUT, TEMPORARILY_UNAVAILABLE):
                self._idle_connections.append(connection)
            else:
                # The server may have restarted, which has broken the idle connections too.
                for suspect in [connection, *self._idle_connections]:
                    if hasattr(suspect, "close"):
                        self._node.spawn(self._call(CRASH, suspect.close))
                self._idle_connections.clear()
            raise

        self._idle_connections.append(connection)
        return fields

    async def _call(self, error_code, function, *arguments):
        """Call a blocking or async function, and give its unexpected exceptions `error_code`."""
        if inspect.iscoroutinefunction(function):
            with _failing_as(error_code):
                return await function(*arguments)

        guarded = _failing_as(error_code)(lambda: function(*arguments))
        return await asyncio.wrap_future(self._threads.submit(guarded))


@contextlib.contextmanager
def _failing_as(code):
    try:
        yield
    except RPCError:
        raise
    except Exception as error:
        raise RPCError(code, _describe(error)) from None


def _describe(error):
    """Describe an exception in one line, with the last line of the main program that it passed."""
    place = ""
    for frame, line in traceback.walk_tb(error.__traceback__):
        if frame.f_globals.get("__name__") == "__main__":
            place = f" ({os.path.basename(frame.f_code.co_filename)}:{line})"
    return " ".join(f"{type(error).__name__}: {error}{place}".split())


class KV:
    """A client of the service "lin-kv", "seq-kv" or "lww-kv". Methods fail as `Node.rpc` does."""

    def __init__(self, node, service):
        self._node = node
        self._service = service

    async def read(self, key, default=None):
        """Return the value of `key`, or `default` if the key does not exist."""
        try:
            reply = await self._node.rpc(self._service, {"type": "read", "key": key})
        except RPCError as error:
            if error.code == KEY_DOES_NOT_EXIST:
                return default
            raise
        return reply["value"]

    async def write(self, key, value):
        """Set `key` to `value`."""
        await self._node.rpc(self._service, {"type": "write", "key": key, "value": value})

    async def cas(self, key, old, new):
        """Set `key` to `new` if it equals `old` or does not exist. Return whether it was set.

        lww-kv cannot create a key this way, and fails with KEY_DOES_NOT_EXIST.
        """
        request = {"type": "cas", "key": key, "from": old, "to": new, "create_if_not_exists": True}
        try:
            await self._node.rpc(self._service, request)
        except RPCError as error:
            if error.code == PRECONDITION_FAILED:
                return False
            raise
        return True


def always(name, condition, details=None):
    """Make the run invalid if `condition` is false. `details` is shown as evidence."""
    report = {"assert": "always", "name": name, "ok": bool(condition), "details": details}
    _write_json(sys.stderr, report)


def agree(name, key, value):
    """Make the run invalid if any node ever reports another value for this name and key."""
    _write_json(sys.stderr, {"assert": "agree", "name": name, "key": key, "value": value})


def sometimes(name, condition):
    """List `name` as a gap in coverage unless `condition` is true at least once."""
    _write_json(sys.stderr, {"assert": "sometimes", "name": name, "ok": bool(condition)})


def log(*values):
    """Print to stderr, which Swelkie saves as the node's log."""
    print(*values, file=sys.stderr)


def _write_json(stream, value):
    stream.write(json.dumps(value) + "\n")
    stream.flush()
