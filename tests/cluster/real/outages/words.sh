# The words in which an outage is written. They run on a host of the real cluster, in /etc/kubernetes.

cd /etc/kubernetes || exit
KEPT="/etc/kubernetes /etc/containerd /etc/cni /etc/hosts /etc/fstab /etc/systemd/system/kubelet.service
  /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env /var/lib/kubelet/pki"

k() { kubectl --kubeconfig=/root/kept/etc/kubernetes/super-admin.conf --server="https://$IP:6443" --request-timeout=10s "$@"; }
admin_gets() { kubectl --kubeconfig=admin.conf --request-timeout=5s get nodes 2>&1 | grep -Eq "$1"; }
containers() { crictl ps -q --name "^$1\$" ${2:+"$2"}; }
is_down() { [ -z "$(containers "$1")" ]; }
logs() { containers "$1" -a | xargs -rn 1 crictl logs --tail=300 2>&1 | grep -Eqi -- "$2"; }
journal() { journalctl -q -u "$1" --since="@$BEGUN" | grep -Eqi -- "$2"; }
not_ready() { k get node "$1" | grep -q NotReady; }

end() { # PATTERN: kill these containers, as a reboot would
  containers "($1)" | xargs -r crictl stop --timeout=0 > /dev/null || :
}

edit() { # POD SED-SCRIPT: the old container gets no grace period
  old=$(containers "$1")
  sed -E "$2" "manifests/$1.yaml" > edited
  mv edited "manifests/$1.yaml"
  [ -z "$old" ] || crictl stop --timeout=0 "$old" > /dev/null || :
}

add_flag() { edit "$1" "s|^( *- )$1\$|&\n\1$2|"; }

sign() { # NAME CA DAYS [EXTENSION]: below pki/. It keeps its names and uses, unless the extension replaces them.
  echo "${4-}" > /run/extension
  openssl x509 -in "pki/$1.crt" -signkey "pki/$1.key" |
    openssl x509 -x509toreq -signkey "pki/$1.key" -copy_extensions copyall -ext subjectAltName,extendedKeyUsage |
    openssl x509 -req -CA "pki/$2.crt" -CAkey "pki/$2.key" -days "$3" -copy_extensions copyall -extfile /run/extension > signed
  mv signed "pki/$1.crt"
}

encrypt_with() { # NAME: a new key of this name is the only one
  cat > pki/encryption.yaml << END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers: [{aescbc: {keys: [{name: $1, secret: $(head -c 32 /dev/urandom | base64)}]}}, {identity: {}}]
END
}

ctl() { # etcdctl, in etcd's container
  crictl exec "$(containers etcd)" etcdctl --cacert=/etc/kubernetes/pki/etcd/ca.crt \
    --cert=/etc/kubernetes/pki/etcd/server.crt --key=/etc/kubernetes/pki/etcd/server.key "$@"
}

stop_etcd() { systemctl stop kubelet; end etcd; }

own_disk() { # OPTIONS: stop etcd, and move its data to a small file system
  stop_etcd
  mv /var/lib/etcd/member /var/tmp/
  mount -t tmpfs -o "mode=700,$1" etcd /var/lib/etcd
  mv /var/tmp/member /var/lib/etcd/
  rm -f /var/lib/etcd/member/wal/*.tmp
}

no_own_disk() {
  stop_etcd
  cp -a /var/lib/etcd/member /var/tmp/
  umount -l /var/lib/etcd
  mv /var/tmp/member /var/lib/etcd/
}

keep() {
  rm -rf /root/kept
  mkdir -m 700 /root/kept
  # shellcheck disable=SC2086
  tar -cf - $KEPT 2> /dev/null | tar -xf - -C /root/kept
}

put_back() { # The directories stay, because containers have mounted them.
  systemctl stop kubelet
  for place in $KEPT; do
    find "$place" -depth 2> /dev/null | while read -r file; do [ -e "/root/kept$file" ] || rm -rf "$file"; done
  done
  for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do
    cmp -s "manifests/$pod.yaml" "/root/kept/etc/kubernetes/manifests/$pod.yaml" && continue
    end $pod
    crictl pods -q --label component=$pod | xargs -r crictl rmp -f > /dev/null || :
  done
  diff -rq pki /root/kept/etc/kubernetes/pki > /dev/null || end 'etcd|kube-apiserver|kube-controller-manager'
  # The kubelet waits for minutes on an API server that runs without etcd.
  if is_down etcd; then end kube-apiserver; fi
  cp -a /root/kept/etc /root/kept/var /
  systemctl daemon-reload
  systemctl start containerd
  # Without the dead containers, the kubelet knows of no crash and does not back off.
  crictl ps -a -q --state exited | xargs -r crictl rm > /dev/null || :
  systemctl start kubelet
}
