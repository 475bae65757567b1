# Arguments: marker file for a server that answers, marker file or "" for one that listens but has never answered, port,
# command that asks it. Skipped if the port is closed.

set -eu
mark=$1
unready=$2
port=$3
shift 3
open=$(ss -Hltn sport = ":$port") || open=unknown
if [ -n "$open" ]; then
  if "$@"; then
    touch -- "$mark"
  elif [ -n "$unready" ] && [ ! -e "$mark" ]; then
    touch -- "$unready"
  fi
fi
