# Clears etcd's NOSPACE alarm, and fails if etcd still refuses writes.
#
# Arguments: the texts of compact.sh and defragment.sh, a file that exists after a failure, the members' client URLs with
# commas, the host's own, then etcdctl with its flags, but without an endpoint.
#
# A lease changes no key, but counts against the quota: a database that is still too large raises NOSPACE again at once,
# and not after the run. The quota counts the file, so objects that were deleted after a failure need another compaction
# and defragmentation.

set -u
compact=$1
defragment=$2
failed=$3
urls=$4
own_url=$5
own=--endpoints=$own_url
shift 5
disarm() {
  "$@" "$own" --command-timeout=15s alarm disarm || exit 1
  "$@" "$own" --command-timeout=15s lease grant 1 > /dev/null
}
disarm "$@" && exit 0
if [ -e "$failed" ]; then
  sh -c "$compact" runbook 0 "$@" "$own" && sh -c "$defragment" runbook "$urls" "$@" || exit 1
  disarm "$@" && exit 0
fi
touch -- "$failed"
echo "etcd still refuses writes: delete objects, or raise etcd's quota-backend-bytes. If it is still full then," \
  "runbook resume compacts all history and defragments again" >&2
exit 1
