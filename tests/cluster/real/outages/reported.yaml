# Outages from public threads, chosen without a look at what triage knows. outage.py explains the keys.
#
# The causes are model-labelled: a language model read excerpts of each thread, and no person has checked them.
# "Inferred" marks a cause that the excerpt does not state, and "installer unknown" one that does not name kubeadm.
# They are the first hits that differ from each other and from ordinary.yaml, and that these hosts can show.

# Found by a general symptom.
database-older-than-its-log: # installer unknown
  source: https://github.com/etcd-io/etcd/issues/11949
  do: |
    stop_etcd; end kube-apiserver; cp /var/lib/etcd/member/snap/db /run/older
    edit etcd 's/--snapshot-count=.*/--snapshot-count=5/'; systemctl start kubelet
    until ctl put /filler 0; do sleep 2; done
    for n in $(seq 12); do ctl put /filler $n; done; ctl del /filler
    stop_etcd; end kube-apiserver; cp /var/lib/etcd/member/snap/db /run/newer
    mv /run/older /var/lib/etcd/member/snap/db; systemctl start kubelet
  until: logs etcd 'failed to find database snapshot|failed to recover v3 backend'
  undo: stop_etcd; [ ! -e /run/newer ] || mv /run/newer /var/lib/etcd/member/snap/db
  data_is_sound: false
  names: ['database|\bdb\b|\bdata\b', 'damaged|corrupt|older than|behind|database snapshot file|recover v3 backend']
controller-port-taken: # installer unknown
  source: https://github.com/kubernetes/kubernetes/issues/94932
  do: |
    systemctl stop kubelet; end kube-controller-manager
    systemd-run --collect --unit=leftover /usr/bin/python3 -c 'import signal, socket; held = socket.create_server(("127.0.0.1", 10257)); signal.pause()'
    until ss -Hltn 'sport = 10257' | grep -q .; do sleep 1; done
    systemctl start kubelet
  until: logs kube-controller-manager 'address already in use'
  undo: systemctl stop leftover || true
  names: ['10257', 'in use|taken|held|holds|occupied|python']
kubelet-config-missing:
  source: https://github.com/kubernetes/kubernetes/issues/65562
  do: systemctl stop kubelet; end 'etcd|kube-.*'; rm /var/lib/kubelet/config.yaml; systemctl start kubelet
  until: journal kubelet 'config.yaml.*no such file'
  names: ['kubelet/config\.yaml', 'missing|no such file|not exist|not there|lacks|gone']
second-member-gone:
  source: https://github.com/kubernetes/kubernetes/issues/100677
  do: |
    stop_etcd; end kube-apiserver; cp -a /var/lib/etcd/member /run/alone; systemctl start kubelet
    until ctl endpoint health; do sleep 2; done
    ctl member add m2 --peer-urls=https://10.0.1.77:2380
  until: logs etcd 'dial tcp 10.0.1.77:2380'
  undo: stop_etcd; end 'kube-.*'; test -d /run/alone; rm -r /var/lib/etcd/member; mv /run/alone /var/lib/etcd/member
  data_is_sound: false # The list of members is part of the data, and only a new cluster changes it without a quorum.
  names: ['quorum|majority', '10\.0\.1\.77|(1|one) of (its |the )?(2|two)']
resolver-file-missing: # inferred
  source: https://github.com/kubernetes/kubeadm/issues/2275
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    sed -i 's|="|&--resolv-conf=/etc/kubernetes/resolv.conf |' /var/lib/kubelet/kubeadm-flags.env; systemctl start kubelet
  until: journal kubelet 'resolv.conf.*no such file'
  names: ['resolv[.-]conf']
runtime-not-enabled: # installer unknown
  source: https://github.com/scholzj/terraform-aws-kubernetes/pull/35
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    sed -i /^Wants=containerd/d /etc/systemd/system/kubelet.service; systemctl daemon-reload
    systemctl disable --now containerd; systemctl start kubelet
  until: journal kubelet 'containerd.sock.*(no such file|refused)'
  undo: systemctl enable --now containerd
  names: ['(containerd|runtime).{0,60}(disabled|not enabled|stopped|inactive|not run|is down)']
kernel-setting-refused:
  source: https://github.com/TimeBye/kubeadm-ha/issues/55
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    echo 0 > /run/kernel/kernel.panic # the file that this host sees in place of the kernel's setting
    echo 'protectKernelDefaults: true' >> /var/lib/kubelet/config.yaml; systemctl start kubelet
  until: journal kubelet 'invalid kernel flag'
  undo: echo 10 > /run/kernel/kernel.panic
  names: ['kernel[./]panic']
admission-plugin-unknown: # inferred
  source: https://github.com/kubernetes/kubernetes/issues/48219
  do: edit kube-apiserver 's/--enable-admission-plugins=/&GenericAdmissionWebhook,/'
  until: logs kube-apiserver 'GenericAdmissionWebhook.*unknown|unknown.*GenericAdmissionWebhook'
  names: ['GenericAdmissionWebhook']
api-port-changed:
  source: https://github.com/kubernetes/kubernetes/issues/34307
  do: edit kube-apiserver 's/--secure-port=6443/--secure-port=8081/'
  until: curl -fsk -m 5 https://$IP:8081/readyz
  names: ['8081', '6443|secure-port']
token-file-not-mounted:
  source: https://github.com/kubernetes/kubernetes/issues/121961
  do: |
    echo "$(openssl rand -hex 16),reader,1001" > tokens.csv
    add_flag kube-apiserver --token-auth-file=/etc/kubernetes/tokens.csv
  until: logs kube-apiserver 'tokens.csv.*no such file'
  names: ['tokens\.csv', 'mount|volume|no such file']
api-asks-the-former-etcd:
  source: https://github.com/kubernetes/kubernetes/issues/93161
  do: edit kube-apiserver 's|--etcd-servers=.*|--etcd-servers=https://10.0.1.77:2379|'
  until: logs kube-apiserver '10.0.1.77:2379'
  names: ['10\.0\.1\.77|etcd-servers']
kubelet-certificate-expired:
  source: https://github.com/kubernetes/website/issues/42944
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    pem=/var/lib/kubelet/pki/kubelet-client-current.pem
    openssl x509 -in $pem > pki/node.crt; openssl pkey -in $pem > pki/node.key
    sign node ca -1 extendedKeyUsage=clientAuth
    cat pki/node.crt pki/node.key > $pem; rm pki/node.*; systemctl start kubelet
  until: journal kubelet 'is expired|bootstrap-kubelet.conf.*no such file'
  names: ['kubelet.{0,100}expired|expired.{0,100}kubelet']
api-has-no-rights-on-kubelets:
  source: https://github.com/kubernetes-sigs/cluster-api/issues/13770
  do: |
    k get clusterrolebinding kubeadm:apiserver-kubelet-client -o yaml > /run/binding
    k delete -f /run/binding; systemctl restart kubelet # it remembers whom it has let in
  until: k get --raw /api/v1/nodes/m1/proxy/pods 2>&1 | grep -q Forbidden
  undo: sed -E '/^  (resourceVersion|uid):/d' /run/binding | k create -f -
  names: ['apiserver-kubelet-client', 'forbidden|binding|rights|permission']

# Found by an error message or a narrow symptom, so the search itself leaned towards the cause.
node-outside-the-pod-network: # installer unknown
  source: https://github.com/kubernetes/kubernetes/issues/82773
  do: |
    echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "stray"}, "spec": {"podCIDR": "10.247.0.0/24"}}' | k create -f -
    end kube-controller-manager
  until: logs kube-controller-manager 'error.*controller.*failed to mark cidr'
  undo: k delete node stray
  names: ['cidr|pod network', '10\.247\.0\.0|stray']
probes-not-let-in:
  source: https://github.com/kubernetes/kubernetes/issues/100581
  do: add_flag kube-apiserver --anonymous-auth=false; sleep 30
  until: k get --raw /readyz && curl -sk -m 5 https://$IP:6443/livez | grep -q Unauthorized
  names: ['probe', 'anonymous|401|unauthorized']
kubelet-checkpoint-damaged: # installer unknown
  source: https://github.com/kubernetes/kubernetes/issues/135711
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'; cp -p /var/lib/kubelet/allocated_pods_state /run/checkpoint
    printf '"}' >> /var/lib/kubelet/allocated_pods_state; systemctl start kubelet
  until: journal kubelet 'could not restore state|invalid character'
  undo: systemctl stop kubelet; mv /run/checkpoint /var/lib/kubelet/allocated_pods_state
  names: ['kubelet', 'checkpoint|allocated_pods_state']
log-fails-its-checksum: # installer unknown
  source: https://github.com/etcd-io/etcd/issues/11220
  do: |
    stop_etcd; end kube-apiserver; cp -a /var/lib/etcd/member/wal /run/sound
    log=$(ls /var/lib/etcd/member/wal/*.wal | tail -n 1)
    at=$(LC_ALL=C grep -abo /registry/ "$log" | tail -n 20 | sed -n '1s/:.*//p')
    printf XXXX | dd of="$log" bs=1 seek="$at" conv=notrunc; systemctl start kubelet
  until: logs etcd 'crc mismatch'
  undo: stop_etcd; test -d /run/sound; rm -r /var/lib/etcd/member/wal; mv /run/sound /var/lib/etcd/member/wal
  data_is_sound: false
  names: ['\bwal|\blog\b', 'crc|checksum|damaged|corrupt']
admin-logs-in-as-the-node: # inferred
  source: https://github.com/kubernetes/kubernetes/issues/94175
  do: cp kubelet.conf admin.conf
  until: kubectl --kubeconfig=admin.conf --request-timeout=5s get configmaps 2>&1 | grep -q system:node
  names: ['admin\.conf|kubeconfig', "system:node|(kubelet|node)'s (client )?(certificate|credentials|identity)"]
certificate-for-kubelets-expired: # inferred
  source: https://github.com/kubesphere/kubesphere/issues/3901
  do: sign apiserver-kubelet-client ca -1 extendedKeyUsage=clientAuth; end kube-apiserver
  until: k get --raw /api/v1/nodes/m1/proxy/pods 2>&1 | grep -Eq 'Unauthorized|must be logged in'
  names: ['apiserver-kubelet-client', 'expired']
authority-made-anew:
  source: https://github.com/kubernetes/kubernetes/issues/102283
  do: |
    systemctl stop kubelet; end 'kube-(apiserver|controller-manager|scheduler)'
    rm pki/ca.* pki/apiserver.* pki/apiserver-kubelet-client.* ./*.conf
    for phase in certs kubeconfig; do kubeadm init phase $phase all --config /root/kubeadm.yaml; done
    systemctl start kubelet
  until: admin_gets Ready && logs kube-apiserver 'unable to authenticate.*unknown authority'
  undo: systemctl stop kubelet; end 'kube-.*'
  names: ['kubelet', '(another|other|old|former|different|unknown) (CA|authority)|not (signed|issued)|did not (sign|issue)']
