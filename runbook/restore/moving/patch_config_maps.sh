# Sends the edited ConfigMaps to the cluster, and restarts kube-proxy if its settings have changed.
#
# Further arguments: those of fetch_config_maps.sh, and before kubectl the directory of the first versions, and a file
# that exists if /etc/hosts has changed. kube-proxy reads its ConfigMap only at its start, and its pod has a copy of
# /etc/hosts.
: from patiently.sh patiently

directory=$1
maps=$2
kept=$3
hosts=$4
from=$(readlink -f -- "$directory")
shift 4
exists() {
  working_copy=$1
  text=$(cat -- "$working_copy")
  [ -n "$text" ] ||
    { echo "the host has lost runbook's working copy $working_copy, perhaps in a power cut" >&2; exit 1; }
  [ "$text" != '{}' ]
}
for map in $maps; do
  file=$from/${map#*/}
  if exists "$file" && [ -e "$kept$file" ]; then
    patiently "$@" patch configmap "${map#*/}" -n "${map%/*}" --type merge --patch-file "$file"
  fi
done
if exists "$from/kube-proxy" && { [ -e "$kept$from/kube-proxy" ] || [ -e "$hosts" ]; }; then
  patiently "$@" delete pod -n kube-system -l k8s-app=kube-proxy --wait=false
fi
