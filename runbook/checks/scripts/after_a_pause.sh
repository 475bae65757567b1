# Arguments: seconds, then a read-only command, which runs after that time.

sleep "$1"
shift
exec "$@"
