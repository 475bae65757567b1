# Arguments: a file that exists if the kubelet has a new certificate, one to create if it was stopped, then components.
# Starts the kubelet. It is restarted if one of the components does not run: after a crash loop, it would wait up to five
# minutes.

set -eu
renewed=$1
if ! systemctl is-active --quiet kubelet; then
  touch -- "$2"
  sync -d -- "${2%/*}"
fi
shift 2
verb=start
[ ! -e "$renewed" ] || verb=restart
for name in "$@"; do
  running=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label "io.kubernetes.container.name=$name")
  [ -n "$running" ] || verb=restart
done
systemctl "$verb" kubelet
rm -f -- "$renewed"
