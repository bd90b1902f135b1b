#!/bin/sh
cat > rabbitmq.conf <<END
loopback_users = none
net_ticktime = 4
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.discovery_retry_limit = 1
END
for member in $SWELKIE_MEMBERS; do
    echo "cluster_formation.classic_config.nodes.$member = rabbit@$member" >> rabbitmq.conf
done

code=$(dirname "$0")/data
export HOME="$PWD" RABBITMQ_CONFIG_FILE="$PWD/rabbitmq.conf" RABBITMQ_MNESIA_BASE="$PWD/db"
export RABBITMQ_LOGS=- RABBITMQ_LOG_BASE="$PWD" RABBITMQ_ENABLED_PLUGINS_FILE="$PWD/enabled_plugins"
export RABBITMQ_PLUGINS_DIR="$code/plugins" ERL_LIBS="$code/plugins"

# Like `rabbitmq-server`, but with the modules of prepare.sh, and with few threads that never spin.
epmd &
exec erl -pa "$code/modules" -noinput -s rabbit boot -boot start_sasl -setcookie test \
    -syslog logger '[]' -syslog syslog_error_logger false -kernel prevent_overlapping_partitions false \
    +S 1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none
