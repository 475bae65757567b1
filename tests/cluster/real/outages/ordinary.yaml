# Outages from each part of a request's way. outage.py explains the keys, and words.sh has the words.

# One control plane.
balancer-stopped:
  balancer: false
  until: admin_gets refused
  names: ['10\.0\.1\.2:6443', 'refused', 'balancer']
endpoint-name-unknown:
  do: sed -i 's|server:.*|server:\ https://api.cluster.test:6443|' admin.conf super-admin.conf
  until: admin_gets 'lookup|deadline|Timeout'
  names: ['api\.cluster\.test', 'resolve|lookup|no such host']
admin-binding-deleted:
  do: k delete clusterrolebinding kubeadm:cluster-admins
  until: admin_gets Forbidden
  undo: k create clusterrolebinding kubeadm:cluster-admins --clusterrole=cluster-admin --group=kubeadm:cluster-admins
  names: ['forbidden', 'kubeadm:cluster-admins']
webhook-without-a-pod:
  do: |
    k create -f - << END
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    metadata: {name: policy}
    webhooks:
      - name: validate.policy.test
        admissionReviewVersions: [v1]
        sideEffects: None
        clientConfig: {service: {namespace: policy, name: policy}}
        namespaceSelector:
          matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, kube-node-lease]}]
        rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: ["*"], scope: Namespaced}]
    END
  until: k create configmap any --dry-run=server 2>&1 | grep -q webhook
  undo: k delete validatingwebhookconfiguration policy
  names: ['validate\.policy\.test']
encryption-key-replaced:
  do: |
    encrypt_with first
    add_flag kube-apiserver --encryption-provider-config=/etc/kubernetes/pki/encryption.yaml
    until pgrep -ax kube-apiserver | grep -q encryption && k create secret generic sealed --from-literal=a=b; do sleep 2; done
    encrypt_with second
    end kube-apiserver
  until: k get secret sealed 2>&1 | grep -q 'no matching'
  undo: ctl del /registry/secrets/default/sealed
  names: ['decrypt|no matching key']
manifest-misindented:
  do: edit kube-apiserver 's/^ (   - --secure-port)/\1/'; systemctl restart kubelet; end kube-apiserver
  until: journal kubelet 'parse as pod' && is_down kube-apiserver
  names: ['kube-apiserver\.yaml', 'line \d+']
etcd-manifest-deleted:
  do: rm manifests/etcd.yaml; end etcd
  until: is_down etcd
  names: ['(no|lacks|missing).{0,40}etcd\.yaml|etcd\.yaml.{0,40}missing']
audit-policy-missing:
  do: |
    edit kube-apiserver 's|^  volumes:|&\n  - {name: audit, hostPath: {path: /etc/kubernetes/audit.yaml, type: File}}|
      s|^    volumeMounts:|&\n    - {name: audit, mountPath: /etc/kubernetes/audit.yaml}|'
  until: journal kubelet MountVolume.SetUp.failed
  names: ['/etc/kubernetes/audit\.yaml']
image-missing:
  do: edit etcd 's|image:.*|image:\ registry.test/etcd:3.7.99-0|'
  until: journal kubelet ErrImagePull
  names: ['etcd:3\.7\.99-0']
api-flag-removed:
  do: add_flag kube-apiserver --insecure-port=0
  until: logs kube-apiserver 'unknown flag'
  names: ['insecure-port']
api-killed-for-memory:
  do: edit kube-apiserver 's/^    resources:/&\n      limits:\ {memory:\ 40Mi}/'
  until: containers kube-apiserver -a | xargs -rn 1 crictl inspect | grep -q OOMKilled
  names: ['kube-apiserver', 'memory']
swap-on:
  do: |
    printf 'Filename\tType\tSize\tUsed\tPriority\n/swap.img\tfile\t2097148\t0\t-2\n' > /run/swaps
    mount --bind /run/swaps /proc/swaps # real swap would be this machine's
    sed -i /failSwapOn/d /var/lib/kubelet/config.yaml
    systemctl restart kubelet; end 'etcd|kube-.*'
  until: journal kubelet 'swap on is not'
  undo: umount /proc/swaps
  names: ['kubelet', 'swap']
kubelet-flag-removed:
  do: sed -i 's/="/&--network-plugin=cni /' /var/lib/kubelet/kubeadm-flags.env; systemctl restart kubelet; end 'etcd|kube-.*'
  until: journal kubelet 'unknown flag'
  names: ['network-plugin']
runtime-without-cri:
  do: |
    systemctl stop kubelet; end 'etcd|kube-.*'
    sed -i '1a disabled_plugins = ["io.containerd.grpc.v1.cri"]' /etc/containerd/config.toml
    systemctl restart containerd kubelet
  until: journal kubelet 'unknown service'
  undo: sed -i /disabled_plugins/d /etc/containerd/config.toml; systemctl restart containerd
  names: ['disabled_plugins|unknown service runtime']
api-certificate-expired:
  do: sign apiserver ca -1; end kube-apiserver
  until: admin_gets expired
  names: ['expired', 'apiserver\.crt']
key-of-another-certificate:
  do: cp pki/front-proxy-client.key pki/apiserver.key; end kube-apiserver
  until: logs kube-apiserver 'does not match'
  names: ['apiserver\.(key|crt)', 'match|belong|not the key']
quota-filled:
  do: |
    add_flag etcd --quota-backend-bytes=16000000
    until pgrep -ax etcd | grep -q quota && k get ns; do sleep 2; done
    head -c 900000 /dev/urandom > /run/ballast
    for n in $(seq 40); do k create configmap ballast-$n --from-file=/run/ballast 2>&1 | grep 'space exceeded' && break; done
  until: ctl alarm list | grep -q NOSPACE
  undo: |
    ctl compact --physical "$(ctl del --prefix /registry/configmaps/default/ballast- -w fields | sed -n 's/"Revision" : //p')"
    ctl defrag; ctl alarm disarm
  names: ['NOSPACE|quota', 'configmaps']
disk-full:
  do: own_disk size=400m; cat /dev/zero > /var/lib/etcd/ballast || truncate -s -4k /var/lib/etcd/ballast; systemctl start kubelet
  until: logs etcd 'no space left'
  undo: no_own_disk
  names: ['is full|no space left']
disk-read-only:
  do: own_disk size=400m; mount -o remount,ro /var/lib/etcd; systemctl start kubelet
  until: logs etcd read-only
  undo: no_own_disk
  names: ['read-only']
database-torn:
  do: |
    stop_etcd; cp /var/lib/etcd/member/snap/db /run/torn
    dd if=/dev/zero of=/var/lib/etcd/member/snap/db bs=4k count=2 conv=notrunc; systemctl start kubelet
  until: logs etcd 'invalid database'
  undo: stop_etcd; mv /run/torn /var/lib/etcd/member/snap/db
  data_is_sound: false
  names: ['damaged|invalid database']

# Three control planes and a worker.
endpoint-not-in-the-certificates:
  nodes: 3
  hosts: [m1, m2, m3]
  do: sign apiserver ca 365 "subjectAltName=IP:$IP,IP:10.96.0.1,DNS:kubernetes,DNS:kubernetes.default,DNS:$(uname -n)"
  until: admin_gets 'not 10.0.1.2'
  undo: cp /root/kept/etc/kubernetes/pki/apiserver.crt pki/
  names: ['10\.0\.1\.2\b', 'certificate|apiserver\.crt']
balancer-stopped-with-a-worker:
  nodes: 3
  balancer: false
  until: admin_gets refused
  names: ['10\.0\.1\.2:6443', 'refused', 'balancer']
schedulers-without-rights:
  nodes: 3
  hosts: [m1, m2, m3]
  do: cp kubelet.conf scheduler.conf; end kube-scheduler
  until: logs kube-scheduler 'kubelet-client-current'
  names: ['scheduler', 'kubelet-client-current']
worker-certificate-lost:
  nodes: 3
  hosts: [w1]
  do: rm /var/lib/kubelet/pki/kubelet-client-*; systemctl restart kubelet
  until: journal kubelet bootstrap-kubelet.conf
  names: ['w1', 'kubelet-client-current\.pem']
worker-without-network-plugin:
  nodes: 3
  hosts: [w1]
  do: rm /etc/cni/net.d/*
  seen_on: m1
  until: not_ready w1
  names: ['w1', 'cni|network plugin']
manifest-copy-wins:
  nodes: 3
  hosts: [m2]
  do: |
    sed 's/127.0.0.1:2379/127.0.0.1:23790/' manifests/kube-apiserver.yaml > manifests/kube-apiserver.yaml.bak
    systemctl restart kubelet; end kube-apiserver
  until: logs kube-apiserver 23790
  undo: rm manifests/*.bak; end kube-apiserver
  names: ['kube-apiserver\.yaml\.bak']
killed-by-its-probe:
  nodes: 3
  hosts: [m2]
  do: edit kube-scheduler 's|path:\ /livez|path:\ /alive|; s/(failureThreshold|periodSeconds|initialDelaySeconds):.*/\1:\ 2/'
  until: journal kubelet 'CrashLoopBackOff.*kube-scheduler'
  names: ['kube-scheduler', 'probe']
upgrade-half-done:
  nodes: 3
  do: |
    saved=tmp/kubeadm-backup-manifests-$(date +%F-%H-%M-%S); mkdir -p $saved; cp manifests/kube-apiserver.yaml $saved
    edit kube-apiserver 's/(image:.*\.)[0-9]+$/\199/'
  until: journal kubelet ErrImagePull
  names: ['upgrade', '\.99']
kubelet-config-invalid:
  nodes: 3
  hosts: [m3]
  do: printf 'maxPods:\040many\n' >> /var/lib/kubelet/config.yaml; systemctl restart kubelet
  until: journal kubelet maxPods
  names: ['m3', 'maxPods']
kubelet-refuses-the-cgroups:
  nodes: 3
  hosts: [m2]
  do: sed -i '/failCgroupV1/s/false/true/' /var/lib/kubelet/config.yaml; systemctl restart kubelet
  until: journal kubelet 'not run on a host using cgroup v1'
  names: ['m2', 'cgroup v1']
runtime-config-invalid:
  nodes: 3
  hosts: [m3]
  do: echo 'SystemdCgroup = ture' >> /etc/containerd/config.toml; systemctl restart containerd || true
  until: journal containerd toml
  names: ['m3', 'toml']
kubelet-disabled:
  nodes: 3
  hosts: [m2]
  do: systemctl disable --now kubelet; end 'etcd|kube-.*'
  until: is_down etcd
  undo: systemctl enable kubelet
  names: ['m2', 'kubelet', 'disabled|not enabled']
peer-certificate-of-another-host:
  nodes: 3
  hosts: [m3]
  do: sign etcd/peer etcd/ca 365 subjectAltName=DNS:m1,IP:10.0.1.10,IP:127.0.0.1; end etcd
  seen_on: m1
  until: logs etcd 'not 10.0.1.12|does not match any'
  names: ['peer\.crt', '10\.0\.1\.12']
client-certificate-from-the-wrong-ca:
  nodes: 3
  hosts: [m2]
  do: sign apiserver-etcd-client ca 365 extendedKeyUsage=clientAuth; end kube-apiserver
  until: logs etcd 'rejected connection.*certificate'
  names: ['apiserver-etcd-client\.crt', 'sign|issue']
token-key-differs:
  nodes: 3
  hosts: [m3]
  do: rm pki/sa.*; kubeadm init phase certs sa; end kube-apiserver
  until: kubectl --kubeconfig=admin.conf --server=https://$IP:6443 get --raw /readyz
  names: ['m3', 'sa\.(key|pub)']
peer-port-filtered:
  nodes: 3
  hosts: [m2, m3]
  do: ip rule add ipproto tcp sport 2380 blackhole; ip rule add ipproto tcp dport 2380 prohibit; end etcd
  until: logs etcd 'failed to publish|prober detected unhealthy'
  undo: ip rule del ipproto tcp sport 2380 blackhole; ip rule del ipproto tcp dport 2380 prohibit
  names: ['2380', 'firewall']
disks-slow:
  nodes: 3
  hosts: [m1, m2, m3]
  do: systemd-run --collect --unit=slow strace -fqq -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_enter=2500000 -p "$(pgrep -x etcd)"; sleep 20
  until: logs etcd 'slow fdatasync'
  undo: systemctl stop slow || true
  names: ['disk', 'slow|fsync|fdatasync']
inodes-used-up:
  nodes: 3
  hosts: [m3]
  do: own_disk size=600m,nr_inodes=100; for n in $(seq 100); do touch /var/lib/etcd/$n || break; done; systemctl start kubelet
  until: logs etcd 'no space left'
  undo: no_own_disk
  names: ['m3', 'inodes']
host-renamed:
  nodes: 3
  hosts: [m2]
  do: hostname master-2; systemctl restart kubelet
  until: journal kubelet 'master-2.*forbidden'
  undo: hostname m2; systemctl stop kubelet; end 'etcd|kube-.*'
  names: ['master-2', 'name']
address-gone:
  nodes: 3
  hosts: [m3]
  do: edit etcd "/--listen/s/$IP/10.0.1.77/"
  until: logs etcd 'cannot assign'
  names: ['10\.0\.1\.77', 'address']
