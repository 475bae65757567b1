# Removes the partial snapshots that a power cut has left, unless a snapshot is being taken now.
#
# Argument: directory for snapshots that are being taken.

directory=$1
[ -d "$directory" ] || exit 0
(
  exec 9<"$directory" && flock -n 9 && rm -rf "$directory"/*.taking && rmdir "$directory" && rmdir "${directory%/*}"
) 2>/dev/null
:
