#!/bin/sh
for member in $SWELKIE_MEMBERS; do
    cluster=${cluster:+$cluster,}$member=http://$member:2380
done

exec etcd --name "$SWELKIE_NODE" --data-dir etcd \
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "http://$SWELKIE_NODE:2380" \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$SWELKIE_NODE:2379" \
    --initial-cluster "$cluster" ${SWELKIE_JOINED:+--initial-cluster-state existing}
