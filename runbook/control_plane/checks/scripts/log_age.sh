# Prints the seconds since etcd last wrote to its write-ahead log.
#
# Arguments: WAL directory. Read-only. Fails if there is no log.

set -eu
changes=$(stat -L -c %Z -- "$1"/*.wal)
now=$(date +%s)
newest=0
for changed in $changes; do
  if [ "$changed" -gt "$newest" ]; then newest=$changed; fi
done
echo "$((now - newest))"
