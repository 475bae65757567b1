# Moves etcd's old data into a hidden directory, and moves the restored data into its place, without deleting either.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. The three states are: old data in place, in
# between (``old-aside``), new data in place (``swapped``). ``swapped`` has the inode and the birth time of the new
# data, so that a later run's data is recognised even if it got an inode that `finish` had freed. On a file system
# without birth times, stat always prints 0 or -, and the inode decides alone.

set -eu
if [ ! -e "$4/old-aside" ]; then
  mkdir -p -m 700 -- "$1/.$3.old"
  if [ -e "$1/member" ]; then
    touch -- "$4/had-member"
    sync -d -- "$4"
    mv -T -- "$1/member" "$1/.$3.old/member"
  fi
  sync -d -- "$1" "$1/.$3.old"
  if [ -n "$2" ]; then
    if ls "$2"/*.wal > /dev/null 2>&1; then
      touch -- "$4/had-wal"
      sync -d -- "$4"
    fi
    mkdir -p -m 700 -- "$2/.$3.old"
    find -H "$2" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -exec mv -t "$2/.$3.old" -- {} +
    sync -d -- "$2" "$2/.$3.old"
    if ls "$2"/*.wal > /dev/null 2>&1; then
      echo "an old WAL file is still in $2" >&2
      exit 1
    fi
  fi
  touch -- "$4/old-aside"
  sync -d -- "$4"
fi
if [ ! -e "$4/swapped" ]; then
  if [ -e "$1/.$3.restored/member" ]; then
    mv -T -- "$1/.$3.restored/member" "$1/member"
  fi
  sync -d -- "$1" "$1/.$3.restored"
  if [ -n "$2" ]; then
    find -H "$2/.$3.restored" -mindepth 1 -maxdepth 1 -exec mv -t "$2" -- {} +
    sync -d -- "$2" "$2/.$3.restored"
  fi
  test -d "$1/member/snap"
  stat -c '%i %W' -- "$1/member" > "$4/swapped.part"
  commit_file "$4/swapped.part" "$4/swapped"
fi
