#!/bin/sh
# Creates the directory `data`, with a link to each Erlang module. Otherwise,
# RabbitMQ searches dozens of directories for each module, and system calls are slow in simulation.
set -eu
cd "$(dirname "$0")"
rm -rf data
mkdir -p data/modules data/plugins
ln -s /usr/lib/erlang/lib/*/ebin/*.beam /usr/lib/rabbitmq/lib/*/plugins/*/ebin/*.beam data/modules
ln -s /usr/lib/rabbitmq/lib/*/plugins/*/ebin/*.app data/modules
ln -s /usr/lib/rabbitmq/lib/*/plugins/rabbit-* data/plugins
