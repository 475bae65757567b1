# Gives one line of the file of edits to etcd as a transaction, and succeeds if the transaction's comparisons hold.
#
# Arguments: the file of edits, the line's number, then etcdctl with its flags.

set -u
export LC_ALL=C
edits=$1
line=$2
shift 2
# The objects pass only through pipes. etcdctl may quote its input in an error, so only etcd's own errors are shown.
answer=$(sed -n "${line}{p;q;}" "$edits" | tr '\t' '\n' | "$@" txn 2>&1)
printf '%s\n' "$answer" | grep -E '^Error: (etcdserver: [a-z :]*|context deadline exceeded)$' >&2
printf '%s\n' "$answer" | grep -qx SUCCESS
