# Waits for some seconds, and then runs a read-only command.

sleep "$1"
shift
exec "$@"
