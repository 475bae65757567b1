# Prints a message if somebody has replaced the data that this run put in place, and where that data may be now.
#
# Arguments: data directory, tag, generation directory, the marker there that says that the data is in place. Read-only.

set -u
[ -e "$3/old-aside" ] || exit 0
[ -e "$3/$4" ] || exit 0
[ ! -e "$3/new-away" ] || exit 0
[ ! -e "$1/.$2.discarded/member" ] || exit 0
here=$(stat -c '%i %W' -- "$1/member" 2>/dev/null)
mine=$(cat -- "$3/swapped") || mine=unknown
[ "$here" != "$mine" ] || exit 0
echo "$1/member is not the data that this run put there"
for dir in "$1"/.*.old; do
  if [ -d "$dir" ] && [ "$dir" != "$1/.$2.old" ]; then echo "this run's data may be in ${dir##*/}"; fi
done
