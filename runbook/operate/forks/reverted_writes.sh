# Prints the UID and the revision of each write that a revert has made from this host under another field manager.
#
# Argument: the workspace. `revert/apply/keep_record.sh` writes these files.

workspace=$1
for file in "$workspace"/reverts/*.revisions; do
  [ ! -f "$file" ] || cat -- "$file" || exit
done
