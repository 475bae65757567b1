# Prints the size and the name of each file of etcd's write-ahead log.
#
# Argument: WAL directory. Exit code 3: there is no directory.

set -u
[ -d "$1" ] || { echo "the directory is missing" >&2; exit 3; }
cd -- "$1" || exit 1
for name in *.wal; do
  [ ! -f "$name" ] || printf '%s %s\n' "$(stat -c %s -- "$name")" "$name"
done
