# Starts or restarts the kubelet, so that the control plane's pods start without delay.
#
# Arguments: a file that exists if the kubelet has a new certificate, one to create if it was stopped, the text of
# ``drop_replaced.sh``, manifest directory, then components. The kubelet is restarted if one of the components does not
# run: after a crash loop, it would wait up to five minutes.
#
# An API server that runs without its only etcd is ended first. It lets the kubelet's requests about mirror pods hang,
# and the kubelet then takes minutes to start etcd.

set -eu
renewed=$1
found_stopped=$2
drop_replaced=$3
from=$4
containers() { crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label "io.kubernetes.container.name=$1"; }
if ! systemctl is-active --quiet kubelet; then
  touch -- "$found_stopped"
  sync -d -- "${found_stopped%/*}"
fi
shift 4
verb=start
[ ! -e "$renewed" ] || verb=restart
for name in "$@"; do
  running=$(containers "$name")
  [ -z "$running" ] || continue
  verb=restart
  [ "$name" = etcd ] || continue
  for id in $(containers kube-apiserver); do
    pid=$(crictl inspect --output go-template --template '{{.info.pid}}' "$id") || continue
    if grep -Eqsz -e '^--etcd-servers=https?://(127\.0\.0\.1|\[::1\])[^,]*$' "/proc/$pid/cmdline"; then
      crictl stop --timeout 0 "$id" > /dev/null || :
    fi
  done
done
systemctl "$verb" kubelet
rm -f -- "$renewed"
sh -c "$drop_replaced" runbook "$from" "$@"
