# Checks that take_source.sh has made its snapshot and removed its working copy.
#
# Arguments: work directory, snapshot. Read-only.

set -u
[ -s "$2" ] || { echo "$2 is missing"; exit 1; }
[ ! -e "$1" ] || { echo "$1 is still there"; exit 1; }
