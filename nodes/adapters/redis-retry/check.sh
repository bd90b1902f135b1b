#!/usr/bin/env bash
# Checks that a hunt without hints finds the double add.
#
# Usage: check.sh SWELKIE [ARGUMENT…]. Needs jq, and what `.ci/install systems` installs.
set -euo pipefail
swelkie=$(realpath "$1")
cd "$(dirname "$0")"
. ../environment.sh

# The surplus shows in the final sum, or in a read before it.
results=$("$swelkie" hunt -w g-counter --server ./server.sh --bin ./adapter.py --node-count 1 \
    --seed 1 --stress-count 8 --budget 30s --store "$root/target/ci-store" --json "${@:2}") || [ $? = 1 ]
jq -er '.findings[].cause | select(test("^(wrong-sum|impossible-read)"))' <<< "$results" || { echo "$results"; exit 1; }
