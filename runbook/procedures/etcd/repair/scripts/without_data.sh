# Arguments: WAL directory, command. Runs the command only if the member has no write-ahead log.

for file in "$1"/*.wal; do
  [ ! -e "$file" ] || exit 0
done
shift
exec "$@"
