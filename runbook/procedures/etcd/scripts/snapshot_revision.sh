# Prints the revision of the restored data, and then runs an etcdctl command at that revision.
#
# Arguments: snapshot's figures, bump, etcdctl command.

set -u
rev=$(tr ',{}' '\n\n\n' < "$1" | sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p')
[ -n "$rev" ] || { echo "no revision in $1" >&2; exit 3; }
at=$(( rev + $2 ))
shift 2
echo "$at"
"$@" --rev "$at"
