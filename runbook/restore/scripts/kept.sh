# Prints a message if the old data that this run has set aside is gone.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only.
: from name_hidden_directories.sh "${old_name-}" name_hidden_directories

set -u
data=$1
wal=$2
tag=$3
marks=$4
name_hidden_directories "$tag"
old=$data/$old_name
old_wal=$wal/$old_name
[ -e "$marks/old-aside" ] || exit 0
[ ! -e "$marks/new-away" ] || exit 0
gone=
if [ -e "$marks/had-member" ]; then
  [ -e "$old/member" ] || gone=$old/member
fi
if [ -e "$marks/had-wal" ]; then
  ls "$old_wal"/*.wal > /dev/null 2>&1 || gone=$old_wal
fi
[ -n "$gone" ] || exit 0
echo "the old data that was at $gone is gone: put it back there; or roll back without this host," \
  "and afterwards let it join the old cluster as a new member"
