# Argument: an etcdctl command. Runs it with the host's etcdctl, or else in etcd's container: kubeadm installs none on
# the host.
#
# etcdctl does not start if a variable of the container sets the same option as a flag.

set -u
command -v -- "$1" > /dev/null 2>&1 && exec "$@"
shift
id=$(timeout 3 crictl ps -q --state Running --label io.kubernetes.pod.namespace=kube-system \
  --label io.kubernetes.container.name=etcd 2> /dev/null | head -n 1)
[ -n "$id" ] || { echo "this host has no etcdctl, and no running etcd container that has one" >&2; exit 127; }
set -- etcdctl "$@"
variables='{{range .info.runtimeSpec.process.env}}{{println .}}{{end}}'
if crictl inspect -o go-template --template "$variables" "$id" 2> /dev/null | grep -v '^ETCDCTL_API=' |
  grep -q '^ETCDCTL_'; then
  crictl exec "$id" env > /dev/null 2>&1 ||
    { echo "the etcd container sets ETCDCTL_... variables, and has no program to unset them" >&2; exit 127; }
  set -- env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
fi
exec crictl exec "$id" "$@"
