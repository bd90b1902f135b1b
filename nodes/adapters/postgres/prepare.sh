#!/bin/sh
# Creates the given directory, or else `data`, for --initial-data, so that no run has to wait for initdb.
set -eu
data=$(realpath "${1:-$(dirname "$0")/data}")

# PostgreSQL refuses to run as root, and its own user may have no access to this directory.
cd "$(mktemp -d)"
if [ "$(id -u)" = 0 ]; then
    chown postgres .
    as_user="setpriv --reuid postgres --regid postgres --clear-groups"
fi
${as_user:-} initdb --pgdata pg --username postgres --auth trust --no-locale --no-sync --wal-segsize 1 > /dev/null
echo "host all all all trust" > pg/pg_hba.conf

rm -rf "$data"
mv "$PWD" "$data"
