# Prints where a rollback could get an etcd server on this host, and the sizes of the data's files.
#
# Arguments: data directory, WAL directory or "", the plan's etcd or "", the kubelet's directory. Read-only.
# old_data_identity.sh follows it.
: from find_tool.sh "${running-}" "${runtime_code-}" ask_runtime in_image unopened
: for find_tool.sh "${manifests-}"

set -u
data=$1
wal_dir=$2
planned_etcd=${3-}
manifests=$4
# One server is enough, so the cheapest place comes first.
if command -v etcd > /dev/null || { [ -n "$planned_etcd" ] && command -v -- "$planned_etcd" > /dev/null; }; then
  echo server path
else
  ask_runtime
  [ "$runtime_code" = 0 ] || echo unknown
  if [ -n "$running" ]; then echo server running; elif in_image etcd || unopened; then echo server image; fi
fi
for f in "$data"/member/snap/db "$data"/member/wal/*.wal ${wal_dir:+"$wal_dir"/*.wal}; do
  if [ -f "$f" ]; then echo "bytes $(stat -L -c %s -- "$f")"; fi
done
