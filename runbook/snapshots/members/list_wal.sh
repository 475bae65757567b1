# Prints the size and the name of each file of etcd's write-ahead log.
#
# Argument: WAL directory. Exit code 3: there is no directory.

set -u
wal=$1
[ -d "$wal" ] || { echo "the directory is missing" >&2; exit 3; }
cd -- "$wal" || exit 1
for name in *.wal; do
  [ ! -f "$name" ] || printf '%s %s\n' "$(stat -c %s -- "$name")" "$name"
done
