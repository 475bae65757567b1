# Checks that the restored data has been moved into its place completely.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only.

set -u
[ -e "$4/swapped" ] || { echo "the new data was not moved into etcd's data directory"; exit 1; }
[ -d "$1/member/snap" ] || { echo "$1/member/snap is missing"; exit 1; }
[ ! -e "$1/.$3.restored/member" ] || { echo "$1/.$3.restored/member was not moved"; exit 1; }
wal=${2:-$1/member/wal}
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal: never start etcd on it"; exit 1; }
[ -n "$2" ] || exit 0
if ls "$2/.$3.restored"/*.wal > /dev/null 2>&1; then echo "a WAL file in $2/.$3.restored was not moved"; exit 1; fi
