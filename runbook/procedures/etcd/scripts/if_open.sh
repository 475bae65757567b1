# Runs a read-only command, or fails at once if nothing listens on the port that it needs.
#
# Arguments: port, command. Read-only. Otherwise the command would run into its timeout.

set -u
port=$1
shift
open=$(ss -Hltn sport = ":$port") || open=unknown
[ -n "$open" ] || { echo "nothing listens on $port" >&2; exit 4; }
"$@"
