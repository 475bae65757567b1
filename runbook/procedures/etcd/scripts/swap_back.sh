# Undoes the swap: moves the restored data into a hidden directory, and moves the old data back into its place, without
# deleting either.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. ``find -H``: a WAL directory may be a
# symbolic link, which find alone would not follow.

set -eu
if [ -e "$4/old-aside" ]; then
  if [ -e "$4/had-member" ]; then
    if [ ! -e "$1/.$3.old/member" ]; then
      if [ ! -e "$4/new-away" ]; then
        echo "the old data that was at $1/.$3.old/member is missing: the new data was not moved away" >&2
        exit 1
      fi
      if [ ! -e "$1/member" ]; then
        echo "the old data that was at $1/.$3.old/member is missing: there is no data to put back" >&2
        exit 1
      fi
    fi
  fi
  if [ -e "$4/had-wal" ]; then
    ls "$2/.$3.old"/*.wal > /dev/null 2>&1 || {
      if [ ! -e "$4/new-away" ]; then
        echo "the old WAL that was in $2/.$3.old is missing: the new data was not moved away" >&2
        exit 1
      fi
      ls "$2"/*.wal > /dev/null 2>&1 || {
        echo "the old WAL that was in $2/.$3.old is missing: there is no WAL to put back" >&2
        exit 1
      }
    }
  fi
  if [ ! -e "$4/new-away" ]; then
    mkdir -p -m 700 -- "$1/.$3.discarded"
    if [ -e "$1/member" ]; then
      mv -T -- "$1/member" "$1/.$3.discarded/member"
    fi
    sync -d -- "$1" "$1/.$3.discarded"
    if [ -n "$2" ]; then
      mkdir -p -m 700 -- "$2/.$3.discarded"
      find -H "$2" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -exec mv -t "$2/.$3.discarded" -- {} +
      sync -d -- "$2" "$2/.$3.discarded"
      if ls "$2"/*.wal > /dev/null 2>&1; then
        echo "a new WAL file is still in $2" >&2
        exit 1
      fi
    fi
    touch -- "$4/new-away"
    sync -d -- "$4"
  fi
fi
if [ -e "$1/.$3.old/member" ]; then
  mv -T -- "$1/.$3.old/member" "$1/member"
fi
sync -d -- "$1"
if [ -n "$2" ]; then
  if [ -d "$2/.$3.old" ]; then
    find -H "$2/.$3.old" -mindepth 1 -maxdepth 1 -exec mv -t "$2" -- {} +
    sync -d -- "$2"
    rmdir -- "$2/.$3.old"
  fi
fi
if [ -d "$1/.$3.old" ]; then
  rmdir -- "$1/.$3.old"
  sync -d -- "$1"
fi
rm -f -- "$4/old-aside"
sync -d -- "$4"
rm -f -- "$4/swapped" "$4/swapped.part"
rm -f -- "$4/new-away"
rm -f -- "$4/had-member" "$4/had-wal"
sync -d -- "$4"
