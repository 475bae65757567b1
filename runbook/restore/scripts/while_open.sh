# Runs an etcd client, and ends it once nothing has listened on etcd's port for three seconds.
#
# Arguments: port, command. An etcd client that loses its server retries until its own timeout, which may be half an
# hour.

set -u
port=$1
shift
"$@" &
client=$!
quiet=0
while kill -0 "$client" 2> /dev/null; do
  if [ -n "$(ss -Hltn sport = ":$port" || echo unknown)" ]; then quiet=0; else quiet=$(( quiet + 1 )); fi
  if [ "$quiet" -ge 15 ]; then
    kill "$client" 2> /dev/null
    wait "$client"
    echo "nothing listens on $port any more" >&2
    exit 4
  fi
  sleep 0.2
done
wait "$client"
