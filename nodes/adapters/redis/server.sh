#!/usr/bin/env bash
# Starts Redis and Sentinel. The variable APPENDFSYNC defaults to `always`.
set -eu

# Sentinel records each failover in these files, so a restart must keep them.
if [ ! -f sentinel.conf ]; then
    addresses=($(getent hosts $SWELKIE_NODES | cut -d ' ' -f 1))
    {
        echo "appendonly yes"
        echo "appendfsync ${APPENDFSYNC:-always}"
        echo "repl-diskless-sync-delay 0"
        [ "$SWELKIE_NODE" = "${SWELKIE_NODES%% *}" ] || echo "replicaof ${addresses[0]} 6379"
    } > redis.conf
    {
        echo "sentinel monitor main ${addresses[0]} 6379 $((${#addresses[@]} / 2 + 1))"
        echo "sentinel down-after-milliseconds main 1000"
        echo "sentinel failover-timeout main 3000"
        # Sentinel would discover the replicas by itself, but only after ten seconds.
        for replica in "${addresses[@]:1}"; do echo "sentinel known-replica main $replica 6379"; done
    } > sentinel.conf
    sync
fi

redis-server redis.conf --protected-mode no &
redis-server sentinel.conf --sentinel &
wait -n # The exit of either process is a crash.
