# Checks that the data in etcd's data directory is the restored data that this run has put there.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only. The data in place must be the
# directory that this run's swap noted.

set -u
data=$1
wal_dir=$2
marks=$4
[ -e "$marks/swapped" ] || { echo "the new data was not moved into etcd's data directory"; exit 1; }
here=$(stat -c '%i %W' -- "$data/member" 2>/dev/null)
[ -n "$here" ] || { echo "$data/member is missing"; exit 1; }
mine=$(cat -- "$marks/swapped")
if [ "$here" != "$mine" ]; then
  echo "the data in $data/member has been replaced since this run restored it"
  exit 1
fi
wal=${wal_dir:-$data/member/wal}
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal"; exit 1; }
