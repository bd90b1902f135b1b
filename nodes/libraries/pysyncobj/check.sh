#!/usr/bin/env bash
# Checks the results that the guide's page "Test a replication library" states.
#
# Usage: check.sh SWELKIE [SEED]. Needs jq, and the two versions of PySyncObj that
# `.ci/install systems` puts into target/.
set -euo pipefail
swelkie=$(realpath "$1")
seed=${2:-1}
cd "$(dirname "$0")"
root=$(realpath ../../..)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# `expect STATUS VERSION ARGUMENT…` runs Swelkie with that version of the library. The JSON results
# go to $work/results.json.
expect() {
    local status=0
    PYTHONPATH=$root/target/pysyncobj-$2 "$swelkie" "$3" -w lin-kv --bin ./node.py \
        --node-count 3 --store "$work/store" --json "${@:4}" > "$work/results.json" || status=$?
    if [ "$status" != "$1" ]; then
        cat "$work/results.json"
        echo "error: \`swelkie $3\` on PySyncObj $2 exited with $status, expected $1" >&2
        exit 1
    fi
}

# `show FILTER` prints what a jq filter selects from the results, which must not be empty.
show() {
    if ! jq -er "$1" "$work/results.json"; then
        cat "$work/results.json"
        echo "error: the results have nothing that matches $1" >&2
        exit 1
    fi
}

# The last argument is the library's default distance between snapshots, which these runs never reach.
hunt=(hunt --fifo --nemesis partition,one-way,hold,slow,loss --time-limit 15 --rate 10
      --seed "$seed" --stress-count 12)

# The budget only cuts shrinking short: most runs with a change of leader fail.
expect 1 0.3.11 "${hunt[@]}" --budget 45s -- 5000
show '"0.3.11: " + (.findings[].cause | select(startswith("node-assertion/")))'

expect 0 0.3.14 "${hunt[@]}" --budget 10m -- 5000
show '"0.3.14: no finding in \(.coverage.runs) runs"'

# With frequent snapshots, 0.3.14 has a bug too.
expect 1 0.3.14 test --sim --faults deposed-leader.toml --time-limit 7 --rate 20 --seed 1 -- 10
show '"0.3.14 with snapshots: " + (.causes[].key | select(contains("same-entry")))'
