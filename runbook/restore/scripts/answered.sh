# Creates a marker file if a server answers, so that a rollback knows to wait for that server.
#
# Arguments: marker file for a server that answers, port, command that asks it. Skipped if the port is closed.

set -eu
mark=$1
port=$2
shift 2
open=$(ss -Hltn sport = ":$port") || open=unknown
if [ -n "$open" ] && "$@"; then touch -- "$mark"; fi
