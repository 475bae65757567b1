# Runs a read-only command, or fails at once if nothing serves the port that it needs.
#
# Arguments: port, command. Read-only. Otherwise the command would run into its timeout.
: from may_answer.sh may_answer

set -u
port=$1
shift
may_answer "$port" || { echo "nothing accepts connections on $port" >&2; exit 4; }
"$@"
