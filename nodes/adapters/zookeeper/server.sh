#!/bin/sh
# Needs Debian's libzookeeper-java. The ID of n2 is 3.

# ZooKeeper rewrites its configuration, so a restart keeps it. The syncs are for power failures.
if [ ! -e zoo.cfg ]; then
    echo $((${SWELKIE_NODE#n} + 1)) > myid
    printf '%s\n' tickTime=200 initLimit=10 syncLimit=5 "dataDir=$PWD" admin.enableServer=false preAllocSize=64 \
        reconfigEnabled=true standaloneEnabled=false skipACL=yes maxClientCnxns=0 > zoo.new
    for member in $SWELKIE_MEMBERS; do
        echo "server.$((${member#n} + 1))=$member:2888:3888;2181"
    done >> zoo.new
    sync myid zoo.new; mv zoo.new zoo.cfg; sync .
fi

for jar in zookeeper zookeeper-jute slf4j-api slf4j-simple metrics-core snappy-java commons-io \
    netty-handler netty-common netty-buffer netty-transport; do
    jars=$jars:/usr/share/java/$jar.jar
done
exec java -Xmx256m -XX:TieredStopAtLevel=1 -Dzookeeper.jmx.log4j.disable=true -cp "$jars" \
    org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg
