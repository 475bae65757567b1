# Runs the command only if the member has no write-ahead log.
#
# Arguments: WAL directory, command.

for file in "$1"/*.wal; do
  [ ! -e "$file" ] || exit 0
done
shift
exec "$@"
