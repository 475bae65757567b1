# Argument: what to do on this host of a lab.

set -eu
manifest=/etc/kubernetes/manifests/etcd.yaml
end() {
  for container in $(crictl ps -q --name "^$1\$"); do crictl stop --timeout 0 "$container" || :; done # it may have ended
}
case $1 in
  stop) systemctl stop kubelet; end etcd ;;
  start) systemctl start kubelet ;;
  kill) end etcd; end kube-apiserver ;;
  wipe) rm -rf /var/lib/etcd/member /var/lib/etcd-wal/wal ;;
  overwrite) find /var/lib/etcd -type f -exec shred -n 1 -s 100000 {} + ;;
  overwrite-database) shred -n 1 /var/lib/etcd/member/snap/db ;;
  move-manifest) mv $manifest /root/etcd.yaml; end etcd ;;
  small-quota)
    crictl pods -q --label component=etcd | xargs crictl stopp
    sed -i 's/^\( *- \)--name=.*/&\n\1--quota-backend-bytes=4000000/' $manifest ;;
  *) exit 2 ;;
esac
