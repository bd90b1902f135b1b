#!/bin/sh
exec mysqld --no-defaults --user="$(id -un)" --datadir="$PWD/db" --socket="$PWD/socket" --tmpdir="$PWD" \
    --bind-address=0.0.0.0 --skip-name-resolve --mysqlx=off --performance-schema=off \
    --innodb-buffer-pool-size=16M --innodb-redo-log-capacity=8M
