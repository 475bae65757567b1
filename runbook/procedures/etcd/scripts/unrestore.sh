# Deletes the data that restore.sh has restored into its hidden directory, and that etcd has never used.
#
# Arguments: generation directory, data directory, WAL directory or "", tag. Data that etcd has run on is not here any
# more: undoing the swap has moved it. A power cut at the very end of that undo leaves its markers, which mean nothing
# without ``old-aside``.

set -eu
[ -e "$1/old-aside" ] || rm -f -- "$1/swapped" "$1/swapped.part" "$1/new-away" "$1/had-member" "$1/had-wal"
rm -f -- "$1/restored" "$1/.restored"
sync -d -- "$1"
for place in "$2" "$3"; do
  if [ -d "$place" ]; then
    rm -rf -- "$place/.$4.restoring" "$place/.$4.restored"
    sync -d -- "$place"
  fi
done
