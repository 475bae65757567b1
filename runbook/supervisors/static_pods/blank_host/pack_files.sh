# Runs on the donor; see blank_host.sh. Further arguments: those of `adapted` without the manifest, then kubectl with its
# flags. Prints a line for each file that the newcomer needs: kind, content in base64, path. etcd.yaml is the first.
# After a failure it prints nothing, because such output may be logged. Read-only.
# shellcheck disable=SC2154 # blank_host.sh sets the variables

set -eu
own=$1 address=$2 node=$3 members=$4
shift 4
files() {
  while IFS= read -r file; do
    content=$(base64 -w 0 < "$file")
    printf '%s :%s %s\n' "$1" "$content" "$file"
  done
}
cluster=$(config_map kubeadm-config ClusterConfiguration "$@")
kubelet=$(config_map kubelet-config kubelet "$@")
version=$(printf '%s\n' "$cluster" | sed -n 's/^apiVersion: *//p')
[ -n "$version" ] || { echo "the ConfigMap kubeadm-config has no ClusterConfiguration" >&2; exit 1; }
socket=$(cat /var/lib/kubelet/kubeadm-flags.env /var/lib/kubelet/instance-config.yaml 2> /dev/null |
  sed -n 's|.*ndpoint[=:] *"*\(unix://[^ "]*\).*|\1|p' | head -n 1)
port=$(sed -n 's/^ *- .*--secure-port=\([0-9]*\).*/\1/p' "$manifests/kube-apiserver.yaml")
pack() {
  for pod in $PODS; do
    text=$(adapted "$pod" "$own" "$address" "$node" "$members")
    [ -n "$text" ]
    printf '%s\n' "$text" | line manifest "$pod"
  done
  kubeadm_config "$address" "${port:-6443}" "$node" "$socket" "$cluster" "$kubelet" | line config kubeadm.yaml
  { shared_files; named_files; } | files equal
  mounted_files | files mounted
}
whole=$(pack)
printf '%s\n' "$whole"
