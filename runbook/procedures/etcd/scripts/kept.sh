# Prints a message if the old data that this run has set aside is gone.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only.

set -u
[ -e "$4/old-aside" ] || exit 0
[ ! -e "$4/new-away" ] || exit 0
gone=
if [ -e "$4/had-member" ]; then
  [ -e "$1/.$3.old/member" ] || gone=$1/.$3.old/member
fi
if [ -e "$4/had-wal" ]; then
  ls "$2/.$3.old"/*.wal > /dev/null 2>&1 || gone=$2/.$3.old
fi
[ -n "$gone" ] || exit 0
echo "the old data that was at $gone is gone: put it back there; or roll back without this host," \
  "and afterwards let it join the old cluster as a new member"
