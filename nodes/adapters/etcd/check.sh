#!/usr/bin/env bash
# Runs operator.toml, and checks that each action succeeded in most runs. A run is also valid if etcd
# refuses every action.
#
# Usage: check.sh SWELKIE [SEEDS]. Needs etcd and jq.
set -euo pipefail
seeds=${2:-30}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The data of one run takes hundreds of megabytes, so keep only the results.
run() {
    "$1" suite "$2" --seed "$4" --keep all --no-report --quiet --store "$3/$4"
    cp "$3/$4/latest/results.json" "$3/$4.json"
    rm -r "$3/$4"
}
export -f run
seq "$seeds" | xargs -n 1 -P "${JOBS:-$(nproc)}" bash -ec 'run "$@"' - "$1" "$(dirname "$0")/operator.toml" "$work"

for action in add-node remove-node transfer-leadership compact; do
    count=$(jq --slurp --arg action $action '
        map(select(any(.faults[]; .request.type == $action and any(.notes[]?; .answer == "accepted"))))
        | length' "$work"/*.json)
    echo "$action succeeded in $count of $seeds runs"
    [ $((2 * count)) -gt "$seeds" ]
done
