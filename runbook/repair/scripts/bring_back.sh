# Moves the data that set_aside.sh has hidden back into etcd's data directory, and keeps the data that it replaces.
#
# Arguments as for set_aside.sh. While the marker exists, the data in place is a learner's.
: from move_log.sh move_log
: from name_hidden_directories.sh "${discarded_ending-}"

set -eu
data=$1
wal=$2
old=$3
marker=$4
discarded=$old$discarded_ending
if [ -e "$marker" ]; then
  mkdir -p -m 700 -- "$discarded"
  if [ -e "$data/member" ]; then mv -T -- "$data/member" "$discarded/member"; fi
  move_log "$wal" "$discarded/wal"
  sync -d -- "$discarded" "$data"
  rm -f -- "$marker"
  sync -d -- "${marker%/*}"
fi
[ -d "$old" ] || exit 0
if [ -n "$wal" ] && [ -d "$old/wal" ]; then
  move_log "$old/wal" "$wal"
  rmdir -- "$old/wal"
fi
if [ -e "$old/member" ]; then mv -T -- "$old/member" "$data/member"; fi
rmdir -- "$old"
sync -d -- "$data"
