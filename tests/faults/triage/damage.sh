# Argument: what to do on this host of a lab.

set -eu
manifest=/etc/kubernetes/manifests/etcd.yaml
end() {
  for container in $(crictl ps -q --name "^$1\$"); do crictl stop --timeout 0 "$container" || :; done # it may have ended
}
end_pod() { crictl pods -q --label component=etcd | xargs crictl stopp; }
add_flag() { end_pod; sed -i "s/^\( *- \)--name=.*/&\n\1$1/" $manifest; }
case $1 in
  stop) systemctl stop kubelet; end etcd ;;
  start) systemctl start kubelet ;;
  kill) end etcd; end kube-apiserver ;;
  wipe) rm -rf /var/lib/etcd/member /var/lib/etcd-wal/wal ;;
  overwrite) find /var/lib/etcd -type f -exec shred -n 1 -s 100000 {} + ;;
  overwrite-database) shred -n 1 /var/lib/etcd/member/snap/db ;;
  move-manifest) mv $manifest /root/etcd.yaml; end etcd ;;
  small-quota) add_flag --quota-backend-bytes=4000000 ;;
  force-new-cluster) add_flag --force-new-cluster ;;
  frequent-snapshots) end_pod; sed -i 's/--snapshot-count=.*/--snapshot-count=20/' $manifest ;;
  list-all)
    end_pod
    all=m1=https://10.0.1.10:2380,m2=https://10.0.1.11:2380,m3=https://10.0.1.12:2380
    sed -i "/initial-cluster-state/d; s|--initial-cluster=.*|--initial-cluster=$all|" $manifest ;;
  other-address) end_pod; sed -i 's/10\.0\.1\.10/10.0.1.50/g' $manifest ;;
  remove-log) rm /var/lib/etcd/member/wal/* ;;
  rename-member) mv /var/lib/etcd/member /var/lib/etcd/member.bak ;;
  upgrade-backup)
    mkdir -p /etc/kubernetes/tmp/kubeadm-backup-etcd-1/etcd
    cp -a /var/lib/etcd/member /etc/kubernetes/tmp/kubeadm-backup-etcd-1/etcd ;;
  reset) end 'kube-.*'; rm -rf /etc/kubernetes/manifests/* /etc/kubernetes/pki/* /etc/kubernetes/*.conf /var/lib/etcd/* ;;
  wrong-value)
    grep -a -b -o GOODVALUE /var/lib/etcd/member/snap/db | cut -d : -f 1 | while read -r at; do
      printf EVIL | dd of=/var/lib/etcd/member/snap/db bs=1 seek="$at" conv=notrunc
    done ;;
  *) exit 2 ;;
esac
