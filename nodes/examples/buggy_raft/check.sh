#!/usr/bin/env bash
# Checks that `hunt` finds the bugs of membership and of corruption, and nothing in the correct variant.
#
# Usage: check.sh SWELKIE [BUDGET]. BUDGET is the length of the hunt of the correct variant, 10m by
# default. Needs jq, and `cargo build --example buggy_raft` with the same profile as SWELKIE.
set -euo pipefail
swelkie=$(realpath "$1")
budget=${2:-10m}
node=$(dirname "$swelkie")/examples/buggy_raft
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# `expect STATUS VARIANT FILTER OPTION…` hunts in a variant, and prints what the jq filter selects
# from the results, which must not be empty.
expect() {
    local status=0
    "$swelkie" hunt -w lin-kv --bin "$node" --seed 1 --store "$work/store" --json "${@:4}" \
        -- "$2" > "$work/results.json" || status=$?
    if [ "$status" != "$1" ] || ! jq -er "\"$2: \" + ($3)" "$work/results.json"; then
        cat "$work/results.json"
        echo "error: the hunt of $2 exited with $status; expected $1, and results that match $3" >&2
        exit 1
    fi
}

unsafe='.findings[].cause | select(test("^(not-linearizable|wrongly-rejected)"))'
for bug in overlapping-changes snapshot-without-members; do
    expect 1 $bug "$unsafe"
done
for bug in no-checksum drop-after-damage; do
    expect 1 $bug "$unsafe" --nemesis corrupt,partition,kill
done

expect 0 log-reads '.coverage | select(.faults.corrupt > 0) | "no finding in \(.runs) runs"' \
    --nemesis corrupt,partition,kill

expect 0 membership '.coverage | select(.faults.operator > 0) | "no finding in \(.runs) runs"' \
    --budget "$budget"
