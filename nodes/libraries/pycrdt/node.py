#!/usr/bin/env python3
"""A g-set node on pycrdt, the Python binding of the CRDT library Yrs.

The document has a map of all elements, and a list of the latest ones, so that it has deletions too.
Every update reaches every node, but in any order, which the library permits.
"""

import json, os, zlib
from collections import Counter
from pycrdt import Array, Doc, Map
from runtime import Node, agree

LATEST_COUNT = 3

node = Node()
document = Doc()
document["elements"] = elements = Map()
document["latest"] = latest = Array()

updates = {}  # By author and sequence number, which starts at 1.
clock = Counter()  # For each author, the last update that is in `updates` or precedes one there.
journal = open("updates", "a+")

def apply(update):
    global clock
    author = update["author"]
    updates[author, update["clock"][author]] = update
    clock |= Counter(update["clock"])
    document.apply_update(bytes.fromhex(update["data"]))

    # The library may hold an update back until all that precede it have arrived.
    if len(updates) == clock.total():
        checksum = zlib.crc32(" ".join(sorted(elements.keys())).encode())
        agree("same updates give the same map", clock, {"size": len(elements), "checksum": checksum})
        # Each update adds one element. The loss of a whole update should fail only one assertion.
        if len(elements) == len(updates):
            agree("same updates give the same list", clock, list(latest))

def store(batch):
    # The leading newline ends a torn line.
    print("\n" + json.dumps(batch), file=journal, flush=True)
    os.fsync(journal.fileno())
    for update in batch:
        apply(update)

@node.on("init")
async def recover(request):
    os.fsync(journal.fileno())
    os.fsync(os.open(".", os.O_RDONLY))
    journal.seek(0)
    for line in journal:
        try:
            batch = json.loads(line)
        except ValueError:
            continue
        for update in batch:
            apply(update)

@node.on("add")
async def add(request):
    element = str(request.body["element"])
    changes = []
    subscription = document.observe(lambda event: changes.append(event.update))
    with document.transaction():
        elements[element] = True
        latest.append(element)
        while len(latest) > LATEST_COUNT:
            del latest[0]
    document.unobserve(subscription)

    [change] = changes
    batch = [{"author": node.id, "clock": clock + Counter([node.id]), "data": change.hex()}]
    store(batch)
    for peer in node.peers:
        node.send(peer, {"type": "push", "updates": batch})

@node.on("read")
async def read(request):
    return {"value": sorted(map(int, elements.keys()))}

@node.on("push")
async def push(request):
    batch = request.body["updates"]
    store([new for new in batch if (request.src, new["clock"][request.src]) not in updates])

@node.on("pull")
async def pull(request):
    numbers = range(request.body["first"], clock[node.id] + 1)
    if batch := [updates[node.id, number] for number in numbers]:
        node.send(request.src, {"type": "push", "updates": batch})

@node.every(1)
async def request_missing_updates():
    for peer in node.peers:
        first = 1
        while (peer, first) in updates:
            first += 1
        node.send(peer, {"type": "pull", "first": first})

node.run()
