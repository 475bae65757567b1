# Prints the hashes of all members at the current revision.
#
# Arguments: `--cluster`, or "" if the members are listed by name; then etcdctl with its flags.
#
# For a compacted revision, etcd answers from a cache that a restart empties (``HashByRev`` in mvcc/hash.go). Revision 0
# is always computed, and is the same one if no member has moved on.
# shellcheck disable=SC2020  # each character becomes a newline

set -u
all=$1
shift
revisions() { tr ',{}' '\n\n\n' | sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p' | sort -nu; }
rev=$("$@" endpoint status -w json | revisions | tail -n 1)
[ -n "$rev" ] || { echo "etcd on this host does not report its revision" >&2; exit 3; }
if "$@" get health --keys-only --consistency=s "--rev=$((rev - 1))" 2>&1 | grep -q 'has been compacted'; then
  hashes=$("$@" endpoint hashkv ${all:+"$all"} --rev 0 -w json)
  code=$?
  if [ "$(printf '%s\n' "$hashes" | revisions)" = "$rev" ]; then
    printf '%s\n' "$hashes"
    exit "$code"
  fi
fi
"$@" endpoint hashkv ${all:+"$all"} --rev "$rev" -w json
