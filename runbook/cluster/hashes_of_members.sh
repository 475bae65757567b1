# Arguments: `--cluster`, or "" if the members are listed by name; then etcdctl with its flags. Prints the hashes of
# all members at the current revision.
# shellcheck disable=SC2020  # each character becomes a newline

set -u
all=$1
shift
rev=$("$@" endpoint status -w json | tr ',{}' '\n\n\n' |
  sed -n 's/^ *"revision": *\([0-9][0-9]*\) *$/\1/p' | sort -n | tail -n 1)
[ -n "$rev" ] || { echo "etcd on this host does not report its revision" >&2; exit 3; }
"$@" endpoint hashkv ${all:+"$all"} --rev "$rev" -w json
