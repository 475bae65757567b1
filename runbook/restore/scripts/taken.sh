# Checks that take_source.sh has made its snapshot and removed its working copy.
#
# Arguments: work directory, snapshot. Read-only.

set -u
work=$1
snapshot=$2
[ -s "$snapshot" ] || { echo "$snapshot is missing"; exit 1; }
[ ! -e "$work" ] || { echo "$work is still there"; exit 1; }
