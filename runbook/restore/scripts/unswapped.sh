# Checks that the old data has been moved back into its place.
#
# Arguments: data directory, WAL directory or "", tag, generation directory. Read-only.
: from name_hidden_directories.sh "${old_name-}" name_hidden_directories

set -u
data=$1
tag=$3
marks=$4
name_hidden_directories "$tag"
old=$data/$old_name
[ ! -e "$marks/old-aside" ] || { echo "the old data was not moved back"; exit 1; }
[ ! -e "$old" ] || { echo "$old is still there"; exit 1; }
[ -e "$marks/had-member" ] || exit 0
[ -d "$data/member" ] || { echo "$data/member is missing"; exit 1; }
