# Checks that the restored data has been moved into its place completely.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only.
: from name_hidden_directories.sh "${restored_name-}" name_hidden_directories

set -u
data=$1
wal_dir=$2
tag=$3
marks=$4
name_hidden_directories "$tag"
restored=$data/$restored_name
restored_wal=$wal_dir/$restored_name
[ -e "$marks/swapped" ] || { echo "the new data was not moved into etcd's data directory"; exit 1; }
[ -d "$data/member/snap" ] || { echo "$data/member/snap is missing"; exit 1; }
[ ! -e "$restored/member" ] || { echo "$restored/member was not moved"; exit 1; }
wal=${wal_dir:-$data/member/wal}
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal: never start etcd on it"; exit 1; }
[ -n "$wal_dir" ] || exit 0
if ls "$restored_wal"/*.wal > /dev/null 2>&1; then echo "a WAL file in $restored_wal was not moved"; exit 1; fi
