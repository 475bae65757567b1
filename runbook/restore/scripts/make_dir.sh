# Durably creates a directory that only root can enter, and directories inside it.
#
# Arguments: directory, directories in it. Syncs the parent directory too, because later writes sync only the
# directories themselves.

set -eu
place=$1
shift
mkdir -p -m 700 -- "$place" "$@"
sync -d -- "$@" "$place" "${place%/*}/"
