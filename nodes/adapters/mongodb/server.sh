#!/bin/sh
mkdir -p db
exec mongod --replSet=test --dbpath=db --bind_ip_all --nounixsocket --quiet --oplogSize=10 \
    --wiredTigerCacheSizeGB=0.25 --wiredTigerEngineConfigString='log=(file_max=4MB,prealloc=false)'
