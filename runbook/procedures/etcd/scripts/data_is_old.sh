# Checks that the data in etcd's data directory is the old data, from before this run.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only. The data in place must be older
# than the run's directory. On a file system without birth times, stat prints 0 or -, and this is not compared.

set -u
[ ! -e "$4/old-aside" ] || { echo "the old data was not moved back"; exit 1; }
[ ! -e "$1/.$3.old" ] || { echo "$1/.$3.old is still there"; exit 1; }
born=$(stat -c '%W' -- "$1/member" 2>/dev/null)
[ -n "$born" ] || { echo "$1/member is missing"; exit 1; }
began=$(stat -c '%W' -- "$4" 2>/dev/null) || [ ! -e "$4" ] || exit 1
if [ "${born:-0}" -gt "${began:-0}" ] 2>/dev/null; then
  if [ "${began:-0}" -gt 0 ]; then
    echo "$1/member was made after this run began: it is not the old data"
    exit 1
  fi
fi
wal=${2:-$1/member/wal}
ls "$wal"/*.wal > /dev/null 2>&1 || { echo "no WAL in $wal"; exit 1; }
