#!/bin/sh
# A kill may have interrupted a write, which must not be read before it is durable.
sync
exec redis-server --protected-mode no --appendonly yes --appendfsync always
