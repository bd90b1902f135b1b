#!/usr/bin/env bash
# Runs one seed of the suite in DIRECTORY from two different shells, and compares the records.
#
# Usage: repeat.sh SWELKIE DIRECTORY. Needs the same programs as check.sh.
set -euo pipefail
swelkie=$(realpath "$1")
system=$(realpath "$2")
. "$(dirname "$0")/environment.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

[ ! -x "$system/prepare.sh" ] || "$system/prepare.sh"
cores=($(python3 -c 'import os; print(*sorted(os.sched_getaffinity(0)))'))

# `run DIRECTORY CORE` runs the suite in that directory, and lists the digests of its records.
run() {
    mkdir -p "$1"
    cd "$1"
    taskset --cpu-list "$2" "$swelkie" suite "$system/suite.toml" \
        --seed 1 --stress-count 1 --keep all --no-report --store store > output || { cat output >&2; exit 1; }
    find store -name history.jsonl -o -name messages.jsonl -o -name '*.stderr.log' |
        xargs -d '\n' sha256sum | sed 's| .*/| |' | sort
}

(run "$work/first" "${cores[0]}") > "$work/first.txt"
(
    export CI_JOB_NUMBER=1234567890 UNRELATED=variable
    ulimit -S -n 777 -s 7000
    umask 077
    renice -n 5 $BASHPID > /dev/null
    run "$work/another/longer directory" "${cores[-1]}"
) > "$work/second.txt"

diff "$work/first.txt" "$work/second.txt"
grep -q messages.jsonl "$work/first.txt"
echo "$(wc -l < "$work/first.txt") records are identical"
