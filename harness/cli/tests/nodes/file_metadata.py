#!/usr/bin/env python3
"""An echo node that logs the metadata of its files, in the directory that its argument names."""

import json
import os
import sys
import time


def log(*values):
    print(*values, file=sys.stderr, flush=True)


def describe(file):
    status = os.stat(file)
    return status.st_ino, status.st_atime_ns, status.st_mtime_ns, status.st_ctime_ns


def age(path):
    """Returns the time since the last modification, in tenths of a second."""
    return round((time.time() - os.stat(path).st_mtime) * 10)


def create_files():
    # The parent, which has not changed any file, must see virtual times too.
    if os.fork() == 0:
        os.mkdir("files")
        os._exit(age("files"))
    time.sleep(0.1)
    assert (age("files"), os.wait()[1]) == (1, 0)

    for name in "abcdef":
        with open(f"files/{name}", "w") as file:
            file.write(name)
            file.flush()
            assert describe(file.fileno()) == describe(file.name)
        time.sleep(0.1)
    log("ages", [age(f"files/{name}") for name in "abcdef"], age("files"))

    # A new file has a new number, even if the file system reuses the inode.
    old_number = os.stat("files/a").st_ino
    os.remove("files/a")
    open("files/a", "w").close()
    assert os.stat("files/a").st_ino != old_number

    with open("files/b", "a") as file:
        file.write("more")
    assert os.stat("files/b").st_atime < os.stat("files/b").st_mtime
    os.utime("files/c")
    assert os.stat("files/c").st_atime == os.stat("files/c").st_mtime
    os.rename("files/d", "files/g")
    os.symlink("files/g", "link")
    os.utime("link", follow_symlinks=False)
    os.utime("files/e", (5, 7))
    log("ages", [age(f"files/{name}") for name in "abcg"], age("files"))
    log("chosen", os.stat("files/e").st_atime, os.stat("files/e").st_mtime)
    os.sync()


os.chdir(os.path.expandvars(sys.argv[1]))
if not os.path.exists("files"):
    create_files()

entries = list(os.scandir("files"))
assert all(entry.inode() == entry.stat().st_ino for entry in entries)
log("order", "".join(entry.name for entry in entries))
log("status", [describe(path) for path in ["files", *entries]])

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
