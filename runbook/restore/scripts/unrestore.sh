# Deletes the data that restore.sh has restored into its hidden directory, and that etcd has never used.
#
# Arguments: generation directory, data directory, WAL directory or "", tag. Data that etcd has run on is not here any
# more: undoing the swap has moved it. A power cut at the very end of that undo leaves its markers, which mean nothing
# without ``old-aside``.
: from name_hidden_directories.sh "${restored_name-}" "${restoring_name-}" name_hidden_directories

set -eu
marks=$1
data=$2
wal=$3
tag=$4
name_hidden_directories "$tag"
[ -e "$marks/old-aside" ] ||
  rm -f -- "$marks/swapped" "$marks/swapped.part" "$marks/new-away" "$marks/had-member" "$marks/had-wal"
rm -f -- "$marks/restored" "$marks/.restored"
sync -d -- "$marks"
for place in "$data" "$wal"; do
  if [ -d "$place" ]; then
    rm -rf -- "$place/${restoring_name:?}" "$place/${restored_name:?}"
    sync -d -- "$place"
  fi
done
