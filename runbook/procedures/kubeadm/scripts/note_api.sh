# Arguments: marker file for a ready API server, marker file for one that listens but is not ready, port, command that
# asks it. Skipped if the port is closed.

set -eu
ready=$1
unready=$2
port=$3
shift 3
open=$(ss -Hltn sport = ":$port")
if [ -n "$open" ]; then
  if "$@"; then
    touch -- "$ready"
  elif [ ! -e "$ready" ]; then
    touch -- "$unready"
  fi
fi
