# Arguments: the texts of ``keep_logs.sh``, ``park.sh``, ``await_stopped.sh`` and ``remove_exited.sh``, manifest directory,
# saved copies, time limit, relist interval, then the components as ``await_stopped.sh`` takes them.
#
# One command on the host runs all four. The first listing of pods must follow the removal of the manifests at once: a
# pod that is gone by then looks like one that the kubelet has yet to start, and is watched for the relist interval.
# shellcheck disable=SC2086 # the names of components are single words

set -eu
keep_logs=$1
park=$2
await_stopped=$3
remove_exited=$4
from=$5
saved=$6
limit=$7
relist=$8
shift 8
names=
for word in "$@"; do
  names="$names ${word%/*}"
done
sh -c "$keep_logs" runbook "${saved%/*}" $names
parked=$(sh -c "$park" runbook "$from" "$saved" $names)
touched=$(sh -c "$await_stopped" runbook "$saved" "$limit" "$relist" "$parked" "$@")
if [ -z "$parked" ]; then touched=$names; fi
sh -c "$remove_exited" runbook $touched
