# Moves etcd's old data into a hidden directory, and moves the restored data into its place, without deleting either.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. The three states are: old data in place, in
# between (``old-aside``), new data in place (``swapped``). ``swapped`` has the inode and the birth time of the new
# data, so that a later run's data is recognised even if it got an inode that `finish` had freed. On a file system
# without birth times, stat always prints 0 or -, and the inode decides alone.
: from commit_file.sh commit_file
: from name_hidden_directories.sh "${old_name-}" "${restored_name-}" name_hidden_directories

set -eu
data=$1  # etcd's data directory; the data itself is in its subdirectory `member`
wal=$2   # etcd's separate directory for the write-ahead log (WAL), or "" if the log is inside `member`
tag=$3   # the run's ID, which makes the names of the hidden directories unique
marks=$4 # a directory of this run, whose marker files record how far the swap has come
name_hidden_directories "$tag"
old=$data/$old_name
old_wal=$wal/$old_name
restored=$data/$restored_name
restored_wal=$wal/$restored_name

# etcd is stopped while this runs. The script can be repeated after an interruption at any point, because the markers
# say which half is done. Each move is a rename within one file system, and `sync -d` makes it survive a power cut.
# No move overwrites data: `mv -T` fails if its target is a directory with content, and `mv -t` moves WAL files only
# into this run's own hidden directory, or into the WAL directory after the old files have left it.

# First half: move the old data aside. The marker files `had-member` and `had-wal` tell swap_back.sh that there is old
# data to bring back.
if [ ! -e "$marks/old-aside" ]; then
  mkdir -p -m 700 -- "$old"
  if [ -e "$data/member" ]; then
    touch -- "$marks/had-member"
    sync -d -- "$marks"
    mv -T -- "$data/member" "$old/member"
  fi
  sync -d -- "$data" "$old"
  if [ -n "$wal" ]; then
    if ls "$wal"/*.wal > /dev/null 2>&1; then
      touch -- "$marks/had-wal"
      sync -d -- "$marks"
    fi
    mkdir -p -m 700 -- "$old_wal"
    # Everything except the hidden directories and lost+found. -H follows a WAL directory that is a symbolic link.
    find -H "$wal" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -exec mv -t "$old_wal" -- {} +
    sync -d -- "$wal" "$old_wal"
    if ls "$wal"/*.wal > /dev/null 2>&1; then
      echo "an old WAL file is still in $wal" >&2
      exit 1
    fi
  fi
  touch -- "$marks/old-aside"
  sync -d -- "$marks"
fi

# Second half: move the restored data, which restore.sh has prepared, into its place.
if [ ! -e "$marks/swapped" ]; then
  # The restored data is no longer in its hidden directory if an interrupted attempt has already moved it.
  if [ -e "$restored/member" ]; then
    mv -T -- "$restored/member" "$data/member"
  fi
  sync -d -- "$data" "$restored"
  if [ -n "$wal" ]; then
    find -H "$restored_wal" -mindepth 1 -maxdepth 1 -exec mv -t "$wal" -- {} +
    sync -d -- "$wal" "$restored_wal"
  fi
  # Fail, without writing the marker, if no data has arrived in the data directory.
  test -d "$data/member/snap"
  # The marker holds the inode and birth time of the restored data, so that later checks can recognise that data.
  stat -c '%i %W' -- "$data/member" > "$marks/swapped.part"
  commit_file "$marks/swapped.part" "$marks/swapped"
fi
