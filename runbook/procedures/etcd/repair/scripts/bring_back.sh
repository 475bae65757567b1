# Moves the data that set_aside.sh has hidden back into etcd's data directory, and keeps the data that it replaces.
#
# Arguments as for set_aside.sh. While the marker exists, the data in place is a learner's.

set -eu
if [ -e "$4" ]; then
  mkdir -p -m 700 -- "$3.discarded"
  if [ -e "$1/member" ]; then mv -T -- "$1/member" "$3.discarded/member"; fi
  move_log "$2" "$3.discarded/wal"
  sync -d -- "$3.discarded" "$1"
  rm -f -- "$4"
  sync -d -- "${4%/*}"
fi
[ -d "$3" ] || exit 0
if [ -n "$2" ] && [ -d "$3/wal" ]; then
  move_log "$3/wal" "$2"
  rmdir -- "$3/wal"
fi
if [ -e "$3/member" ]; then mv -T -- "$3/member" "$1/member"; fi
rmdir -- "$3"
sync -d -- "$1"
