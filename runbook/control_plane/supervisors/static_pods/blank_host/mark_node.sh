# Gives the host's Node the role of a control plane, as `kubeadm init` does, if the host was blank.
#
# Arguments: the directory of issue_files.sh, seconds to wait, the node's name, then kubectl with its flags.
# registration.py writes the settings that this script and finalize_kubelet.sh read.

set -u
work=$1
seconds=$2
name=$3
end=$(( $(cut -d. -f1 /proc/uptime) + seconds ))
shift 3
[ -e "$work/done" ] || exit 0
again() {
  reason=$1
  [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || { echo "$reason" >&2; exit 1; }
  sleep 0.5
}
until node=$("$@" get --raw "/api/v1/nodes/$name" 2>&1); do again "the node is not registered: $node"; done
case $node in
  *node-role.kubernetes.io/control-plane*) ;;
  *)
    socket=$(cat -- "${work%/*}/criSocket") || exit 1
    [ -z "$socket" ] || "$@" annotate --overwrite node "$name" "kubeadm.alpha.kubernetes.io/cri-socket=$socket" || exit 1
    kubeadm init phase mark-control-plane --config "$work/kubeadm.yaml" || exit 1 ;;
esac
