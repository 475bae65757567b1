# Prints where a rollback could get an etcd server on this host, and the sizes of the data's files.
#
# Arguments: data directory, WAL directory or "", the plan's etcd or "", the kubelet's directory. Read-only.
# old_data_identity.sh follows it.
# shellcheck disable=SC2086,SC2034  # $pods holds several words; find_tool.sh reads `manifests`

set -u
pods='--label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name=etcd'
running=$(crictl ps -q --state Running $pods 2>/dev/null) || echo unknown
if [ -n "$running" ]; then echo server running; fi
manifests=$4
if [ -z "$running" ] && read_image && { in_image etcd || unopened; }; then echo server image; fi
for name in etcd ${3:+"$3"}; do
  if command -v -- "$name" > /dev/null; then echo server path; fi
done
for f in "$1"/member/snap/db "$1"/member/wal/*.wal ${2:+"$2"/*.wal}; do
  if [ -f "$f" ]; then echo "bytes $(stat -L -c %s -- "$f")"; fi
done
