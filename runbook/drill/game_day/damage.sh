# Causes one fault on a host of a game day's lab, or starts its kubelet again.
: from must.sh must

set -eu
action=$1
manifests=/etc/kubernetes/manifests
stop() {
  for container in $(must crictl ps -q --name "^$1\$"); do crictl stop --timeout 0 "$container" || :; done # it may have ended
}
case $action in
  stop) systemctl stop kubelet; stop etcd ;;
  start) systemctl start kubelet ;;
  remove) rm -rf /var/lib/etcd/member ;;
  overwrite) find /var/lib/etcd -type f -exec shred -n 1 -s 100000 {} + ;;
  misdirect) sed -i 's|pki/apiserver\.crt|pki/apiserver-new.crt|' $manifests/kube-apiserver.yaml; stop kube-apiserver ;;
esac
