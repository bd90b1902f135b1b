#!/usr/bin/env python3
"""A single-node g-set that stores its elements with an unusual mechanism.

The first argument names the mechanism. If the second one is `nosync`, the node omits the sync.
Elements are small integers, so most mechanisms store the set as a bit mask.
"""
import ctypes
import fcntl
import json
import mmap
import os
import struct
import sys
import threading

MECHANISM = sys.argv[1]
SYNCS = sys.argv[2:] != ["nosync"]
SIZE = 4096
RWF_DSYNC = 2  # Some builds of Python lack this constant in `os`.
libc = ctypes.CDLL(None, use_errno=True)


def sync(path):
    if SYNCS:
        fd = os.open(path, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)


def create(path):
    """Opens a file of SIZE bytes, whose name and length are durable."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    if os.fstat(fd).st_size == 0:
        os.ftruncate(fd, SIZE)
    os.fsync(fd)
    return fd


def encode(mask):
    return mask.to_bytes(SIZE, "little")


def decode(data):
    return int.from_bytes(data[:SIZE], "little")


class Plain:
    path = "state"

    def __init__(self):
        self.fd = create(self.path)

    def load(self):
        return decode(os.pread(self.fd, SIZE, 0))

    def store(self, mask):
        os.pwrite(self.fd, encode(mask), 0)
        sync(self.path)


class Xattr(Plain):
    def load(self):
        is_set = "user.state" in os.listxattr(self.path)
        return int(os.getxattr(self.path, "user.state")) if is_set else 0

    def store(self, mask):
        os.setxattr(self.path, "user.state", str(mask).encode())
        sync(self.path)


class DirectoryXattr(Xattr):
    path = "."

    def __init__(self):
        pass


class Mtime:
    """Stores each element as the modification time of its own, preallocated file."""

    def __init__(self):
        self.paths = [str(element) for element in range(200)]
        for path in self.paths:
            os.close(os.open(path, os.O_CREAT))
        os.sync()

    def load(self):
        return sum(1 << int(path) for path in self.paths if os.stat(path).st_mtime == 1)

    def store(self, mask):
        for element in members(mask & ~self.load()):
            os.utime(str(element), (1, 1))
            sync(str(element))


class Fifo:
    """Stores each element as the name of a FIFO."""

    def load(self):
        return sum(1 << int(name) for name in os.listdir("."))

    def store(self, mask):
        for element in members(mask & ~self.load()):
            os.mkfifo(str(element))
        sync(".")


class MovingDirectory:
    """Replaces its file through the descriptor of a directory that another thread is renaming."""

    def __init__(self):
        if not os.listdir("."):
            os.mkdir("0")
            os.sync()
        (self.name,) = os.listdir(".")
        self.directory = os.open(self.name, os.O_RDONLY)

    def load(self):
        fd = os.open("state", os.O_RDWR | os.O_CREAT, dir_fd=self.directory)
        return decode(os.read(fd, SIZE))

    def store(self, mask):
        fd = os.open("draft", os.O_RDWR | os.O_CREAT, dir_fd=self.directory)
        os.write(fd, encode(mask))
        os.fsync(fd)

        old_name, self.name = self.name, str(int(self.name) + 1)
        mover = threading.Thread(target=os.rename, args=(old_name, self.name))
        mover.start()
        os.rename("draft", "state", src_dir_fd=self.directory, dst_dir_fd=self.directory)
        mover.join()
        sync(self.name)


class Tmpfile(Plain):
    def store(self, mask):
        fd = os.open(".", os.O_TMPFILE | os.O_WRONLY)
        os.write(fd, encode(mask))
        if SYNCS:
            os.fsync(fd)
        directory = os.open(".", os.O_RDONLY)
        if os.path.exists("new"):
            os.unlink("new")
        os.link(f"/proc/self/fd/{fd}", "new", dst_dir_fd=directory)
        os.rename("new", self.path)
        os.fsync(directory)
        os.close(directory)
        os.close(fd)


class Mapped(Plain):
    def __init__(self):
        self.fd = self.open()
        self.mapping = mmap.mmap(self.fd, SIZE)

    def store(self, mask):
        self.mapping[:] = encode(mask)
        if SYNCS:
            self.mapping.flush()


class Reopened(Mapped):
    """Never opens the file for writing under its name."""

    def open(self):
        if not os.path.exists(self.path):
            os.mknod(self.path)
            os.truncate(self.path, SIZE)
            os.sync()
        return os.open(f"/proc/self/fd/{os.open(self.path, os.O_RDONLY)}", os.O_RDWR)


class LinkedIn(Mapped):
    """Creates the file outside the data directory, and removes the name that it opened."""

    def open(self):
        if os.path.exists(self.path):
            return create(self.path)
        fd = create("../draft")
        os.link("../draft", self.path)
        os.unlink("../draft")
        os.sync()
        return fd


class LinkedOut(Plain):
    """Uses the file under a second name outside the data directory."""

    path = "../state"

    def __init__(self):
        super().__init__()
        if not os.path.exists("state"):
            os.link(self.path, "state")


class Outside(Plain):
    path = "../state"


class SyncFlag(Plain):
    """Makes all writes synchronous, as `chattr +S` does."""

    def __init__(self):
        get_flags, set_flags, sync_flag = 0x80086601, 0x40086602, 8
        super().__init__()
        (flags,) = struct.unpack("l", fcntl.ioctl(self.fd, get_flags, bytes(8)))
        fcntl.ioctl(self.fd, set_flags, struct.pack("l", flags | sync_flag))

    def store(self, mask):
        os.pwrite(self.fd, encode(mask), 0)


class UncheckedAio(Plain):
    """Submits a synchronous write with Linux AIO, and checks for no errors."""

    def store(self, mask):
        numbers = {"x86_64": (206, 207, 209), "aarch64": (0, 1, 2)}
        io_setup, io_destroy, io_submit = numbers[os.uname().machine]
        pwrite = 1
        context = ctypes.c_ulong()
        data = ctypes.create_string_buffer(encode(mask))
        fields = (0, 0, RWF_DSYNC, pwrite, 0, self.fd, ctypes.addressof(data), SIZE)
        request = ctypes.create_string_buffer(struct.pack("QIIHhIQQ", *fields), 64)
        libc.syscall(io_setup, 1, ctypes.byref(context))
        libc.syscall(io_submit, context, 1, ctypes.byref(ctypes.pointer(request)))
        libc.syscall(io_destroy, context)


def members(mask):
    return [element for element in range(mask.bit_length()) if mask >> element & 1]


storage = globals()[MECHANISM]()
elements = storage.load()
for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        elements |= 1 << body["element"]
        storage.store(elements)
    elif body["type"] == "read":
        reply["value"] = members(elements)
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
