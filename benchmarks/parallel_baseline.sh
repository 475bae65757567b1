#!/bin/sh
# The usual restore of three control planes by hand, as a script that does each step on all hosts at once.
# benchmarks/realoutage.py compares runbook with it.
#
#   parallel_baseline.sh SSH_CONFIG SNAPSHOT TOKEN NAME=ADDRESS...
#
# It is as quick as those commands allow: one connection for each host, no pause, and each wait ends within 0.2 s of what
# it waits for. The hosts have etcdctl and etcdutl in /opt/backup. kubeadm's etcd runs as root, so no owner is changed.
set -eu

config=$1 snapshot=$2 token=$3
shift 3
nodes=$* cluster=
for node in $nodes; do cluster=${cluster:+$cluster,}${node%=*}=https://${node#*=}:2380; done
pki=/etc/kubernetes/pki/etcd
etcdctl="/opt/backup/etcdctl --cacert=$pki/ca.crt --cert=$pki/server.crt --key=$pki/server.key"
kubectl='kubectl --kubeconfig /etc/kubernetes/admin.conf --cache-dir /dev/null --request-timeout=2s'
manifests=/etc/kubernetes/manifests
begun=$(date +%s) took=
sockets=$(mktemp -d)
trap 'rm -rf "$sockets"' EXIT

# Arguments: a command, which finds its host's $name and $address; a file for its input.
everywhere() {
  jobs=
  for node in $nodes; do
    ssh -F "$config" -l root -o ControlMaster=auto -o ControlPath="$sockets/%h" -o ControlPersist=5 "${node%=*}" \
      "set -e; name=${node%=*} address=${node#*=}; $1" < "${2:-/dev/null}" &
    jobs="$jobs $!"
  done
  for job in $jobs; do wait "$job"; done
  took="$took $(($(date +%s) - begun))"
}

everywhere "mv $manifests/kube-apiserver.yaml $manifests/etcd.yaml /tmp/
  while crictl ps | grep -qE 'etcd|apiserver'; do sleep 0.2; done"
everywhere 'umask 077; cat > /opt/backup/etcd.db' "$snapshot"
everywhere "mv /var/lib/etcd /var/lib/etcd.bak
  /opt/backup/etcdutl snapshot restore /opt/backup/etcd.db --name \$name --data-dir /var/lib/etcd \
    --initial-cluster $cluster --initial-cluster-token $token --initial-advertise-peer-urls https://\$address:2380 \
    --bump-revision 1000000000 --mark-compacted > /dev/null 2>&1"
everywhere "mv /tmp/etcd.yaml $manifests/
  until $etcdctl --endpoints=https://127.0.0.1:2379 --command-timeout=500ms endpoint health 2> /dev/null >&2; do
    sleep 0.2
  done"
everywhere "mv /tmp/kube-apiserver.yaml $manifests/
  until $kubectl --server https://\$address:6443 get --raw /readyz > /dev/null 2>&1; do sleep 0.2; done"
everywhere "systemctl restart kubelet
  until nodes=\$($kubectl get nodes 2> /dev/null) && ! echo \"\$nodes\" | grep -q NotReady; do sleep 0.2; done
  until $kubectl get pods --all-namespaces > /dev/null 2>&1; do sleep 0.2; done
  $etcdctl --endpoints=https://127.0.0.1:2379 member list > /dev/null"
echo "the script's steps ended after these seconds:$took"
