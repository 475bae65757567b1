# Waits for some seconds, and then runs a read-only command.

seconds=$1
sleep "$seconds"
shift
exec "$@"
