# Checks that the snapshot was restored completely into its hidden directory.
#
# Arguments: generation directory, data directory, WAL directory or "", tag, SHA-256. Read-only.
: from name_hidden_directories.sh "${restored_name-}" name_hidden_directories

set -u
marks=$1
data=$2
wal_dir=$3
tag=$4
sha256=$5
name_hidden_directories "$tag"
grep -qxF -- "$sha256" "$marks/restored" 2>/dev/null || { echo "the restore was not completed"; exit 1; }
[ -d "$data/$restored_name/member/snap" ] || { echo "$data/$restored_name/member/snap is missing"; exit 1; }
wal=$data/$restored_name/member/wal
if [ -n "$wal_dir" ]; then wal=$wal_dir/$restored_name; fi
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal"; exit 1; }
