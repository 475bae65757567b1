# Prints a snapshot's mode, the attributes that change when it is written to or replaced, and bbolt's magic number.
#
# Exit code 3: the file does not exist.

set -u
snapshot=$1
[ -f "$snapshot" ] || { echo "there is no such file" >&2; exit 3; }
stat -L -c '%a %d %i %s %Y %Z %y' -- "$snapshot" || exit 4
od -A n -t x1 -j 16 -N 4 -- "$snapshot" | tr -d ' \n'
