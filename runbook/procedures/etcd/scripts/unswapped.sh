# Checks that the old data has been moved back into its place.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only.

set -u
[ ! -e "$4/old-aside" ] || { echo "the old data was not moved back"; exit 1; }
[ ! -e "$1/.$3.old" ] || { echo "$1/.$3.old is still there"; exit 1; }
[ -e "$4/had-member" ] || exit 0
[ -d "$1/member" ] || { echo "$1/member is missing"; exit 1; }
