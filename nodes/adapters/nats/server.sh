#!/bin/sh
for peer in $SWELKIE_NODES; do
    [ "$peer" = "$SWELKIE_NODE" ] || routes=${routes:+$routes,}nats://$peer:6222
done

exec nats-server --name "$SWELKIE_NODE" --jetstream --store_dir . \
    --cluster_name test --cluster nats://0.0.0.0:6222 --routes "$routes"
