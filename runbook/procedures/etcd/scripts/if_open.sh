# Arguments: port, command. Read-only. Skips the command if the port is closed: it would run into its timeout.

set -u
port=$1
shift
open=$(ss -Hltn sport = ":$port") || open=unknown
[ -n "$open" ] || { echo "nothing listens on $port" >&2; exit 4; }
"$@"
