# Prints etcd's answer for some keys below the API servers' prefix.
#
# Arguments: the API servers' --etcd-prefix, or `?` to find it; ends of keys, separated by spaces; options of `get`;
# then etcdctl with its flags. No quorum is needed. Read-only.
# shellcheck disable=SC2086 # the options are words
: from find_prefix.sh find_prefix

set -uf
prefix=$1 ends=$2 options=$3
shift 3
[ "$prefix" != '?' ] || prefix=$(find_prefix "$@") || exit
for end in $ends; do
  "$@" get "$prefix$end" --consistency=s $options || exit
done
