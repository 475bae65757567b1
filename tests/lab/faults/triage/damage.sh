# Argument: what to do on this host of a lab.

set -eu
manifests=/etc/kubernetes/manifests units=/etc/systemd/system
manifest=$manifests/etcd.yaml
is_unit() { [ -e "$units/$1.service" ]; }
supervisor() { if is_unit "$1"; then echo "$1"; else echo kubelet; fi; }
end() {
  if is_unit "$1"; then systemctl kill --signal=KILL "$1"; return; fi
  for container in $(crictl ps -q --name "^$1\$"); do crictl stop --timeout 0 "$container" || :; done # it may have ended
}
stop() {
  if is_unit "$1"; then end "$1"; systemctl stop "$1"; else systemctl stop kubelet; end "$1"; fi
}
end_pod() { crictl pods -q --label "component=${1-etcd}" | xargs -r crictl stopp; }
set_flag() { # NAME VALUE, of etcd
  if is_unit etcd; then
    variable=ETCD_$(echo "$1" | tr a-z- A-Z_)
    sed -i "/^$variable=/d" /etc/etcd.env
    echo "$variable=$2" >> /etc/etcd.env
  else
    end_pod
    sed -i "/- --$1=/d; s|^\( *- \)--name=.*|&\n\1--$1=$2|" $manifest
  fi
}
edit() { # SERVICE SED-SCRIPT: its unit or its manifest
  if is_unit "$1"; then
    sed -i "$2" "$units/$1.service"; systemctl daemon-reload; systemctl try-restart --no-block "$1"
  else
    end_pod "$1"; sed -i "$2" "$manifests/$1.yaml"
  fi
}
add_flag() { edit etcd "s/^\( *- \)--name=.*/&\n\1$1/; s/^ExecStart=.*/& $1/"; }
last_log() { find /var/lib/etcd/member/wal -name '*.wal' | sort | tail -n 1; }
last_write() { grep -a -b -o /registry/ "$1" | tail -n "$2" | head -n 1 | cut -d : -f 1; }
case $1 in
  stop) stop etcd ;;
  start) systemctl start "$(supervisor etcd)" ;;
  kill) end etcd; end kube-apiserver ;;
  wipe) rm -rf /var/lib/etcd/member /var/lib/etcd-wal/wal ;;
  overwrite) find /var/lib/etcd -type f -exec shred -n 1 -s 100000 {} + ;;
  overwrite-database) shred -n 1 /var/lib/etcd/member/snap/db ;;
  move-manifest) mv $manifest /root/etcd.yaml; end etcd ;;
  small-quota) set_flag quota-backend-bytes 8000000 ;; # above the size of an enlarged lab
  force-new-cluster) if is_unit etcd; then set_flag force-new-cluster true; else add_flag --force-new-cluster; fi ;;
  frequent-snapshots) set_flag snapshot-count 20 ;;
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
  force-no-cluster) sed -i /^ETCD_FORCE_NEW_CLUSTER=/d /etc/etcd.env ;;
  start-kubelet) systemctl start kubelet ;;
  stop-kubelet) systemctl stop kubelet ;;
  wrong-flag) add_flag --snapshot-cuont=5000 ;;
  right-flag) edit etcd '/- --snapshot-cuont/d; s/ --snapshot-cuont=5000//' ;;
  remove-key) rm /etc/kubernetes/pki/etcd/peer.key ;;
  list-itself)
    end_pod
    own=$(sed -n 's/.*--initial-advertise-peer-urls=//p' $manifest)
    sed -i "/initial-cluster-state/d; s|--initial-cluster=.*|--initial-cluster=$(uname -n)=$own|" $manifest ;;
  join) set_flag initial-cluster "$2"; set_flag initial-cluster-state existing ;;
  cut-database) truncate -s 20480 /var/lib/etcd/member/snap/db ;;
  remove-database) rm /var/lib/etcd/member/snap/db ;;
  flip-log) log=$(last_log); printf X | dd of="$log" bs=1 seek="$(last_write "$log" 30)" conv=notrunc ;;
  zero-log-end) log=$(last_log); dd if=/dev/zero of="$log" bs=64k count=4 oflag=seek_bytes seek="$(last_write "$log" 2)" conv=notrunc ;;
  copy-member) cp -a /var/lib/etcd/member /run/member ;;
  copy-back) rm -rf /var/lib/etcd/member; mv /run/member /var/lib/etcd ;;
  fill-disk) fallocate -l $(($(df --output=avail -k /var/lib | tail -n 1) - 8000))k /var/log/ballast ;;
  free-disk) rm /var/log/ballast ;;
  stop-api) stop kube-apiserver ;;
  park-manifests) mkdir /root/parked; mv $manifests/*.yaml /root/parked; end kube-apiserver; is_unit etcd || end etcd ;;
  unpark-manifests) for file in /root/parked/*; do [ -e "$manifests/${file##*/}" ] || mv "$file" $manifests; done ;;
  restore-alone)
    etcdutl snapshot restore /var/lib/etcd/member/snap/db --skip-hash-check --data-dir /var/lib/restored
    rm -r /var/lib/etcd/member; mv /var/lib/restored/member /var/lib/etcd ;;
  new-directory) set_flag data-dir /var/lib/etcd-new ;;
  former-directory) set_flag data-dir /var/lib/etcd; if is_unit etcd; then systemctl try-restart etcd; fi ;;
  wrong-etcd-port) edit kube-apiserver '/--etcd-servers/s/:2379/:2399/g' ;;
  right-etcd-port) edit kube-apiserver '/--etcd-servers/s/:2399/:2379/g' ;;
  manifest-copy) end_pod; sed s/--snapshot-count/--snapshot-cuont/ $manifest > $manifest.bak ;;
  remove-manifest-copy) rm $manifest.bak; end_pod ;;
  end-pod) end_pod ;;
  own-files) tar -xf /root/own.tar -C /; end_pod ;;
  *) exit 2 ;;
esac
