# Undoes the swap: moves the restored data into a hidden directory, and moves the old data back into its place, without
# deleting either.
#
# Arguments: data directory, WAL directory or "", tag, generation directory.
: from name_hidden_directories.sh "${discarded_name-}" "${old_name-}" name_hidden_directories

set -eu
data=$1  # etcd's data directory; the data itself is in its subdirectory `member`
wal=$2   # etcd's separate directory for the write-ahead log (WAL), or "" if the log is inside `member`
tag=$3   # the run's ID, which makes the names of the hidden directories unique
marks=$4 # a directory of this run, whose marker files record how far the swap has come
name_hidden_directories "$tag"
old=$data/$old_name
old_wal=$wal/$old_name
discarded=$data/$discarded_name
discarded_wal=$wal/$discarded_name

# etcd is stopped while this runs. The script undoes a complete or a partial swap, and can itself be repeated after an
# interruption at any point. "New data" is the restored data. These markers tell what has happened so far:
#   had-member, had-wal   swap.sh has found old data, or old files in the separate WAL directory
#   old-aside             swap.sh has moved all old data aside, so data in place is new data until `new-away` exists
#   swapped               swap.sh has moved all new data into its place
#   new-away              this script has moved the new data away, so any data in place is old data
if [ -e "$marks/old-aside" ]; then
  # First, refuse if the old data is lost. It may be missing from its hidden directory only if an earlier attempt of
  # this script has already moved it back.
  if [ -e "$marks/had-member" ]; then
    if [ ! -e "$old/member" ]; then
      if [ ! -e "$marks/new-away" ]; then
        echo "the old data that was at $old/member is missing: the new data was not moved away" >&2
        exit 1
      fi
      if [ ! -e "$data/member" ]; then
        echo "the old data that was at $old/member is missing: there is no data to put back" >&2
        exit 1
      fi
    fi
  fi
  if [ -e "$marks/had-wal" ]; then
    ls "$old_wal"/*.wal > /dev/null 2>&1 || {
      if [ ! -e "$marks/new-away" ]; then
        echo "the old WAL that was in $old_wal is missing: the new data was not moved away" >&2
        exit 1
      fi
      ls "$wal"/*.wal > /dev/null 2>&1 || {
        echo "the old WAL that was in $old_wal is missing: there is no WAL to put back" >&2
        exit 1
      }
    }
  fi
  # Second, move the new data away. It is kept until `runbook finish`.
  if [ ! -e "$marks/new-away" ]; then
    mkdir -p -m 700 -- "$discarded"
    if [ -e "$data/member" ]; then
      mv -T -- "$data/member" "$discarded/member"
    fi
    sync -d -- "$data" "$discarded"
    if [ -n "$wal" ]; then
      mkdir -p -m 700 -- "$discarded_wal"
      # Everything except the hidden directories and lost+found. -H follows a WAL directory that is a symbolic link.
      find -H "$wal" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -exec mv -t "$discarded_wal" -- {} +
      sync -d -- "$wal" "$discarded_wal"
      if ls "$wal"/*.wal > /dev/null 2>&1; then
        echo "a new WAL file is still in $wal" >&2
        exit 1
      fi
    fi
    touch -- "$marks/new-away"
    sync -d -- "$marks"
  fi
fi

# Third, move the old data back. If swap.sh was interrupted before it wrote `old-aside`, only a part of the old data may
# be in the hidden directories, and the rest is still in place. `rmdir` removes a directory only if it is empty.
if [ -e "$old/member" ]; then
  mv -T -- "$old/member" "$data/member"
fi
sync -d -- "$data"
if [ -n "$wal" ]; then
  if [ -d "$old_wal" ]; then
    find -H "$old_wal" -mindepth 1 -maxdepth 1 -exec mv -t "$wal" -- {} +
    sync -d -- "$wal"
    rmdir -- "$old_wal"
  fi
fi
if [ -d "$old" ]; then
  rmdir -- "$old"
  sync -d -- "$data"
fi

# Last, remove the markers. `old-aside` must be removed before `new-away`. If an interruption left only `old-aside`, the
# next attempt would mistake the old data, which is back in place, for new data.
rm -f -- "$marks/old-aside"
sync -d -- "$marks"
rm -f -- "$marks/swapped" "$marks/swapped.part"
rm -f -- "$marks/new-away"
rm -f -- "$marks/had-member" "$marks/had-wal"
sync -d -- "$marks"
