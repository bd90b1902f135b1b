#!/usr/bin/env bash
# Runs the suite of an adapter for a real server, or of the one for foca.
#
# Usage: check.sh SWELKIE ADAPTER [ARGUMENT…]. Needs the servers and clients that
# `.ci/install systems` installs. The arguments go to `swelkie suite`, and default to two seeds.
set -euo pipefail
swelkie=$(realpath "$1")
adapter=$2
shift 2
[ $# -gt 0 ] || set -- --seed 1 --stress-count 2
cd "$(dirname "$0")"
. ./environment.sh

[ ! -x "$adapter/prepare.sh" ] || "$adapter/prepare.sh"
if [ -f "$adapter/Cargo.toml" ]; then
    cargo build --quiet --locked --manifest-path "$adapter/Cargo.toml" --target-dir "$adapter/target"
fi
"$swelkie" suite "$adapter/suite.toml" --store "$root/target/ci-store" "$@"
