#!/bin/sh
# Creates the given directory, or else `data`, for --initial-data, so that no run has to initialize the server.
set -eu
data=$(realpath "${1:-$(dirname "$0")/data}")

rm -rf "$data"
mkdir "$data"
echo "create user root@'%'; grant all on *.* to root@'%';" > "$data/init.sql"
mysqld --no-defaults --user="$(id -un)" --datadir="$data/db" --innodb-redo-log-capacity=8M \
    --initialize-insecure --init-file="$data/init.sql" --log-error-verbosity=1
