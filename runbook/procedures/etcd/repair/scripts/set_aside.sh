# Moves this member's data into a hidden directory, so that etcd starts without data.
#
# Arguments: data directory, WAL directory or "", hidden directory for the old data, marker. A separate WAL goes there
# too: an etcd that creates its log first deletes that whole directory (``renameWAL`` in etcd's wal.go).

set -eu
[ ! -e "$4" ] || exit 0
mkdir -p -m 700 -- "$1" "$3"
if [ -e "$1/member" ]; then mv -T -- "$1/member" "$3/member"; fi
move_log "$2" "$3/wal"
sync -d -- "$3" "$1"
touch -- "$4"
sync -d -- "${4%/*}"
