# Arguments: the directory of issue_files.sh, seconds to wait, the node's name, then kubectl with its flags. If the host
# was blank, this does what is left of `kubeadm init`: the Node gets its role, and the kubelet's kubeconfig names the
# certificate that the kubelet rotates.

set -u
work=$1 end=$(( $(cut -d. -f1 /proc/uptime) + $2 )) name=$3
shift 3
[ -e "$work/done" ] || exit 0
again() {
  [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || { echo "$1" >&2; exit 1; }
  sleep 0.5
}
until node=$("$@" get --raw "/api/v1/nodes/$name" 2>&1); do again "the node is not registered: $node"; done
case $node in
  *node-role.kubernetes.io/control-plane*) ;;
  *)
    socket=$(sed -n 's/^  criSocket: "\(.*\)"$/\1/p' "$work/kubeadm.yaml")
    [ -z "$socket" ] || "$@" annotate --overwrite node "$name" "kubeadm.alpha.kubernetes.io/cri-socket=$socket" || exit 1
    kubeadm init phase mark-control-plane --config "$work/kubeadm.yaml" || exit 1 ;;
esac
grep -q '^rotateCertificates: true' /var/lib/kubelet/config.yaml 2> /dev/null || exit 0
until [ -e /var/lib/kubelet/pki/kubelet-client-current.pem ]; do
  again "the kubelet has no certificate of its own: see its log, and kubectl get csr"
done
exec kubeadm init phase kubelet-finalize all --config "$work/kubeadm.yaml"
