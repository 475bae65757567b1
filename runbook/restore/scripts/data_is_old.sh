# Checks that the data in etcd's data directory is the old data, from before this run.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only. The data in place must be older
# than the run's directory. On a file system without birth times, stat prints 0 or -, and this is not compared.
: from name_hidden_directories.sh "${old_name-}" name_hidden_directories

set -u
data=$1
wal_dir=$2
tag=$3
marks=$4
name_hidden_directories "$tag"
old=$data/$old_name
[ ! -e "$marks/old-aside" ] || { echo "the old data was not moved back"; exit 1; }
[ ! -e "$old" ] || { echo "$old is still there"; exit 1; }
born=$(stat -c '%W' -- "$data/member" 2>/dev/null)
[ -n "$born" ] || { echo "$data/member is missing"; exit 1; }
began=$(stat -c '%W' -- "$marks" 2>/dev/null) || [ ! -e "$marks" ] || exit 1
if [ "${born:-0}" -gt "${began:-0}" ] 2>/dev/null; then
  if [ "${began:-0}" -gt 0 ]; then
    echo "$data/member was made after this run began: it is not the old data"
    exit 1
  fi
fi
wal=${wal_dir:-$data/member/wal}
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal"; exit 1; }
