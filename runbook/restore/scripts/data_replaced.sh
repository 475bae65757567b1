# Prints a message if somebody has replaced the data that this run put in place, and where that data may be now.
#
# Arguments: data directory, tag, generation directory, the marker there that says that the data is in place. Read-only.
: from name_hidden_directories.sh "${discarded_name-}" "${old_ending-}" "${old_name-}" name_hidden_directories

set -u
data=$1
tag=$2
marks=$3
in_place_mark=$4
name_hidden_directories "$tag"
[ -e "$marks/old-aside" ] || exit 0
[ -e "$marks/$in_place_mark" ] || exit 0
[ ! -e "$marks/new-away" ] || exit 0
[ ! -e "$data/$discarded_name/member" ] || exit 0
here=$(stat -c '%i %W' -- "$data/member" 2>/dev/null)
mine=$(cat -- "$marks/swapped") || mine=unknown
[ "$here" != "$mine" ] || exit 0
echo "the data in $data/member has been replaced since this run put it there"
for dir in "$data"/.*"$old_ending"; do
  if [ -d "$dir" ] && [ "$dir" != "$data/$old_name" ]; then echo "this run's data may be in ${dir##*/}"; fi
done
