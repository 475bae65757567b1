# Argument: what to do on this host of a lab.

set -eu
manifest=/etc/kubernetes/manifests/etcd.yaml
end() {
  for container in $(crictl ps -q --name "^$1\$"); do crictl stop --timeout 0 "$container" || :; done # it may have ended
}
end_pod() { crictl pods -q --label component=etcd | xargs -r crictl stopp; }
add_flag() { end_pod; sed -i "s/^\( *- \)--name=.*/&\n\1$1/" $manifest; }
last_log() { find /var/lib/etcd/member/wal -name '*.wal' | sort | tail -n 1; }
last_write() { grep -a -b -o /registry/ "$1" | tail -n "$2" | head -n 1 | cut -d : -f 1; }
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
  reset) kubeadm reset --force ;;
  wrong-value)
    grep -a -b -o GOODVALUE /var/lib/etcd/member/snap/db | cut -d : -f 1 | while read -r at; do
      printf EVIL | dd of=/var/lib/etcd/member/snap/db bs=1 seek="$at" conv=notrunc
    done ;;
  stop-kubelet) systemctl stop kubelet ;;
  wrong-flag) add_flag --snapshot-cuont=5000 ;;
  remove-key) rm /etc/kubernetes/pki/etcd/peer.key ;;
  list-itself)
    end_pod
    own=$(sed -n 's/.*--initial-advertise-peer-urls=//p' $manifest)
    sed -i "/initial-cluster-state/d; s|--initial-cluster=.*|--initial-cluster=$(uname -n)=$own|" $manifest ;;
  join) end_pod; sed -i "/initial-cluster-state/d; s|\(.*\)--initial-cluster=.*|\1--initial-cluster=$2\n\1--initial-cluster-state=existing|" $manifest ;;
  cut-database) truncate -s 20480 /var/lib/etcd/member/snap/db ;;
  remove-database) rm /var/lib/etcd/member/snap/db ;;
  flip-log) log=$(last_log); printf X | dd of="$log" bs=1 seek="$(last_write "$log" 30)" conv=notrunc ;;
  zero-log-end) log=$(last_log); dd if=/dev/zero of="$log" bs=64k count=4 oflag=seek_bytes seek="$(last_write "$log" 2)" conv=notrunc ;;
  copy-member) cp -a /var/lib/etcd/member /run/member ;;
  copy-back) rm -rf /var/lib/etcd/member; mv /run/member /var/lib/etcd ;;
  fill-disk) fallocate -l $(($(df --output=avail -k /var/lib | tail -n 1) - 8000))k /var/log/ballast ;;
  free-disk) rm /var/log/ballast ;;
  *) exit 2 ;;
esac
