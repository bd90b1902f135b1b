#!/bin/sh
# Starts the server of one node, in the node's data directory. This runs again after each kill.
#
# $SWELKIE_NODE is this host's name, such as n1, and $SWELKIE_MEMBERS is the cluster: "n0 n1 n2".
# The server must stay in the foreground, and listen on 0.0.0.0. Its output is the node's log.
set -eu

exec python3 "$(dirname "$0")/example_server.py" "$SWELKIE_NODE" $SWELKIE_MEMBERS
