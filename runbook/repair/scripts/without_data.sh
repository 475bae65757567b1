# Runs the command only if the member has no write-ahead log.
#
# Arguments: WAL directory, command.

wal=$1
for file in "$wal"/*.wal; do
  [ ! -e "$file" ] || exit 0
done
shift
exec "$@"
