#!/bin/sh
# PostgreSQL refuses to run as root.
[ "$(id -u)" != 0 ] || as_user="setpriv --reuid postgres --regid postgres --clear-groups"

# A power failure can leave this lock file empty, and PostgreSQL then refuses to start.
rm -f pg/postmaster.pid
exec $as_user postgres -D pg -h 0.0.0.0 -k '' --shared_buffers=16MB --deadlock_timeout=50ms
