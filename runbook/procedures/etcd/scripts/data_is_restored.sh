# Checks that the data in etcd's data directory is the restored data that this run has put there.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only. The data in place must be the
# directory that this run's swap noted.

set -u
[ -e "$4/swapped" ] || { echo "the new data was not moved into etcd's data directory"; exit 1; }
here=$(stat -c '%i %W' -- "$1/member" 2>/dev/null)
[ -n "$here" ] || { echo "$1/member is missing"; exit 1; }
mine=$(cat -- "$4/swapped")
if [ "$here" != "$mine" ]; then
  echo "$1/member is not the data that this run put there"
  exit 1
fi
wal=${2:-$1/member/wal}
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal"; exit 1; }
