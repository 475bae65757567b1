# Removes the partial snapshots that a power cut has left, unless a snapshot is being taken now.
#
# Argument: directory for snapshots that are being taken.

[ -d "$1" ] || exit 0
( exec 9<"$1" && flock -n 9 && rm -rf "$1"/*.taking && rmdir "$1" && rmdir "${1%/*}" ) 2>/dev/null
:
