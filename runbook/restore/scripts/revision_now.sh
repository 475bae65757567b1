# Prints the revision that the restored data had, and the members' hashes at the lowest revision that any member has
# now.
#
# Arguments: snapshot's figures, bump, etcdctl without a subcommand. Running members have compacted the restored
# revision.

set -u
figures=$1
bump=$2
rev=$(tr ',{}' '\n\n\n' < "$figures" | sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p')
[ -n "$rev" ] || { echo "no revision in $figures" >&2; exit 3; }
echo "$(( rev + bump ))"
shift 2
status=$("$@" endpoint status -w json | tr ',{}' '\n\n\n')
now=$(echo "$status" | sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p' | sort -n | head -n 1)
[ -n "$now" ] || { echo "no member reports its revision" >&2; exit 3; }
"$@" endpoint hashkv --rev "$now" -w json
