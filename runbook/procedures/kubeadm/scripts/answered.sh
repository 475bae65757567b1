# Arguments: marker file, port, command that asks this host's member. Skipped if the port is closed.

set -eu
mark=$1
port=$2
shift 2
open=$(ss -Hltn sport = ":$port")
if [ -n "$open" ]; then
  if "$@"; then
    touch -- "$mark"
  fi
fi
