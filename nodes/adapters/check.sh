#!/usr/bin/env bash
# Runs the suite in the directory of a third-party system.
#
# Usage: check.sh SWELKIE DIRECTORY [ARGUMENT…]. Needs the servers and clients that
# `.ci/install systems` installs. The arguments go to `swelkie suite`, and default to two seeds.
set -euo pipefail
swelkie=$(realpath "$1")
system=$(realpath "$2")
shift 2
[ $# -gt 0 ] || set -- --seed 1 --stress-count 2
. "$(dirname "$0")/environment.sh"

[ ! -x "$system/prepare.sh" ] || "$system/prepare.sh"
if [ -f "$system/Cargo.toml" ]; then
    cargo build --quiet --locked --manifest-path "$system/Cargo.toml" --target-dir "$system/target"
fi
"$swelkie" suite "$system/suite.toml" --store "$root/target/ci-store" "$@"
