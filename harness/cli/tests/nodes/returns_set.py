#!/usr/bin/env python3
"""A `broadcast` node on the template's runtime, whose reply to `read` is not JSON."""
import os, sys

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(__file__), "../../templates/python"))
from runtime import Node

node = Node()


@node.on("topology")
@node.on("broadcast")
async def acknowledge(request):
    pass


@node.on("read")
async def read(request):
    return {"messages": set()}


node.run()
