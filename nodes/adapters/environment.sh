# Sourced by the checks, to find the servers and clients that `.ci/install systems` installs.
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
export PYTHONPATH=$root/target/server-clients

# Debian installs nats-server and postgres outside a user's PATH.
for directory in /usr/sbin /usr/lib/postgresql/*/bin; do PATH=$PATH:$directory; done
