# Records whether this host's API server is ready and whether it has an etcd, before the run stops it.
#
# Arguments: marker file for an API server that is ready, run's directory, its port, a filter of ``ss`` for the sockets of
# etcd's clients, command that asks the server. Leaves these notes in the run's directory, for the script that stops it:
#
# - ``api-unready``: the server listens, but has never been ready.
# - ``no-etcd``: it is not ready now, no member listens on this host, and nothing here is connected to one.

set -eu
mark=$1
place=$2
port=$3
of_etcd=$4
shift 4
if [ -e "$place/no-etcd" ]; then rm -f -- "$place/no-etcd"; fi
open=$(ss -Hltn sport = ":$port") || open=unknown
if [ -n "$open" ]; then
  if "$@"; then
    touch -- "$mark"
    exit 0
  fi
  if [ ! -e "$mark" ]; then touch -- "$place/api-unready"; fi
fi
sockets=$(ss -Htn state listening state established "$of_etcd") || sockets=unknown
if [ -z "$sockets" ]; then touch -- "$place/no-etcd"; fi
