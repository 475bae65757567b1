# Arguments: data directory, WAL directory or "", workspace, the plan's etcd or "", the directory that gets the copies of
# the data, the kubelet's directory. It follows find_tool.sh. Read-only.
#
# Prints possible sources of an etcd server, the size of the data, and for the last directory and the workspace: device,
# block size, blocks, and blocks free to users.
# shellcheck disable=SC2086,SC2034  # $pods holds several words; find_tool.sh reads `manifests`

set -u
pods='--label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name=etcd'
running=$(crictl ps -q --state Running $pods 2>/dev/null) || echo unknown
if [ -n "$running" ]; then echo server running; fi
if command -v ctr > /dev/null && [ -n "$(crictl ps -a -q $pods 2>/dev/null)" ]; then echo server image; fi
manifests=$6
if [ -z "$running" ] && read_image && unopened; then echo server image; fi
for name in etcd ${4:+"$4"}; do
  if command -v -- "$name" > /dev/null; then echo server path; fi
done
for f in "$1"/member/snap/db "$1"/member/wal/*.wal ${2:+"$2"/*.wal}; do
  if [ -f "$f" ]; then echo "bytes $(stat -L -c %s -- "$f")"; fi
done
for p in "$5" "$3"; do
  while [ ! -e "$p" ]; do p=${p%/*}; [ -n "$p" ] || p=/; done
  echo "room $(stat -L -c %d -- "$p") $(stat -f -c '%S %b %a' -- "$p")"
done
exit 0
