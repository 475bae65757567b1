# Prints the revision of the restored data, and then runs an etcdctl command at that revision.
#
# Arguments: snapshot's figures, bump, etcdctl command.

set -u
figures=$1
bump=$2
rev=$(tr ',{}' '\n\n\n' < "$figures" | sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p')
[ -n "$rev" ] || { echo "no revision in $figures" >&2; exit 3; }
at=$(( rev + bump ))
shift 2
echo "$at"
"$@" --rev "$at"
