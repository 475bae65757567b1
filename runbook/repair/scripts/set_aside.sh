# Moves this member's data into a hidden directory, so that etcd starts without data.
#
# Arguments: data directory, WAL directory or "", hidden directory for the old data, marker. A separate WAL goes there
# too: an etcd that creates its log first deletes that whole directory (``renameWAL`` in etcd's wal.go).
: from move_log.sh move_log
: from name_hidden_directories.sh "${kept_marker-}" "${old_ending-}"

set -eu
data=$1
wal=$2
old=$3
marker=$4
[ ! -e "$marker" ] || exit 0
mkdir -p -m 700 -- "$data" "$old"
if [ -e "$data/member" ]; then mv -T -- "$data/member" "$old/member"; fi
move_log "$wal" "$old/wal"
# A log that `runbook finish` has kept for an earlier run goes to the data that was kept with it.
for kept_log in "${wal:-/nonexistent}"/.*"$old_ending"; do
  [ -e "$kept_log/$kept_marker" ] || continue
  kept_data=$data/${kept_log##*/}
  mkdir -p -m 700 -- "$kept_data"
  touch -- "$kept_data/$kept_marker"
  move_log "$kept_log" "$kept_data/wal"
done
sync -d -- "$old" "$data"
touch -- "$marker"
sync -d -- "${marker%/*}"
