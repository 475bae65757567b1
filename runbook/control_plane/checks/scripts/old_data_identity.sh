# Prints a fingerprint of this member's data, which changes if somebody exchanges the data.
#
# Arguments: data directory, WAL directory or "". Read-only. Prints what changes if a member's data is exchanged: the inode
# and birth of its directory, and a checksum of those of the database and the newest log, with the IDs in that log's head.
# Sizes and dates have a checksum of their own, because each start of a crashing etcd may change them. The files of a
# running etcd are left out.

set -u
data=$1
wal_dir=${2-}
[ -d "$data/member" ] || exit 0
stat -L -c 'directory %i.%W' -- "$data/member"
db=$data/member/snap/db
if [ -f "$db" ]; then flock -s -n 9 9< "$db" || exit 0; fi
newest=
for file in "${wal_dir:-$data/member/wal}"/*.wal; do [ ! -f "$file" ] || newest=$file; done
sum=$({ stat -L -c '%n %i.%W' -- "$db" "$newest"; od -An -t x1 -N 56 -- "$newest"; } 2> /dev/null | sha256sum)
echo "files ${sum%% *}"
sum=$(stat -L -c '%s %z' -- "$db" "$newest" 2> /dev/null | sha256sum)
echo "written ${sum%% *}"
