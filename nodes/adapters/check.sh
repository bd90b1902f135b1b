#!/usr/bin/env bash
# Runs the suites of the adapters for real servers, and of the one for foca.
#
# Usage: check.sh SWELKIE [ARGUMENT…]. Needs the servers and clients that .ci/install installs. The
# arguments go to `swelkie suite`, and default to two seeds.
set -euo pipefail
swelkie=$(realpath "$1")
shift
[ $# -gt 0 ] || set -- --seed 1 --stress-count 2
cd "$(dirname "$0")"
root=$(realpath ../..)

# Debian installs nats-server in /usr/sbin.
export PATH=$PATH:/usr/sbin PYTHONPATH=$root/target/server-clients

cargo build --quiet --locked --manifest-path foca/Cargo.toml --target-dir foca/target
for adapter in etcd redis nats foca; do
    "$swelkie" suite "$adapter/suite.toml" --store "$root/target/ci-store" "$@"
done
