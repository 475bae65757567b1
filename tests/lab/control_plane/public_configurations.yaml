# Configurations of etcd that installers and guides publish, each reduced to one member and to what sets it apart.
# A source is a repository on GitHub and a file in it. tests/support/public_configurations.py explains the keys.

the-hard-way:
  source: kelseyhightower/kubernetes-the-hard-way units/etcd.service
  state: healthy
  form: spaced-flags
  clients: http://127.0.0.1:2379
  peers: http://127.0.0.1:2380
  settings: {name: controller, data-dir: /var/lib/etcd}

homekube:
  source: ekimekim/homekube static-pods/etcd.jsonnet files/etcd.conf.yaml
  state: healthy
  form: config-file
  file: /etc/kubernetes/etcd.conf.yaml
  volumes: {/mnt: /srv/etcd, /etc/kubernetes: /etc/kubernetes}
  clients: ""
  peers: ""
  endpoint: https://IP:2379
  tls: [/etc/kubernetes/root.pem, /etc/kubernetes/api-server.pem, /etc/kubernetes/api-server-key.pem]
  settings: {name: plasmon, data-dir: /mnt/data, wal-dir: /mnt/wal, listen-client-urls: "https://0.0.0.0:2379"}

githubixx:  # without its output to the journal, which the lab lacks
  source: githubixx/ansible-role-etcd defaults/main.yml
  state: healthy
  clients: https://IP:2379,https://127.0.0.1:2379
  tls: [/etc/etcd/ca-etcd.pem, /etc/etcd/cert-etcd-server.pem, /etc/etcd/cert-etcd-server-key.pem]
  peer_tls: [/etc/etcd/ca-etcd.pem, /etc/etcd/cert-etcd-peer.pem, /etc/etcd/cert-etcd-peer-key.pem]
  settings: {name: m1, data-dir: /var/lib/etcd, wal-dir: "", discovery-srv: "", quota-backend-bytes: 0, enable-v2: true}

aks-engine:
  source: Azure/aks-engine parts/k8s/cloud-init/artifacts/etcd.service
  state: stopped
  form: flags-in-a-variable
  file: /etc/default/etcd
  program: /usr/bin/etcd
  service: {User: etcd, PermissionsStartOnly: true, Environment: DAEMON_ARGS=, EnvironmentFile: -/etc/default/%p}
  disk: /var/lib/etcddisk
  clients: https://IP:2379,https://127.0.0.1:2379
  tls: [/etc/kubernetes/certs/ca.crt, /etc/kubernetes/certs/etcdserver.crt, /etc/kubernetes/certs/etcdserver.key]
  peer_tls: [/etc/kubernetes/certs/ca.crt, /etc/kubernetes/certs/etcdpeer0.crt, /etc/kubernetes/certs/etcdpeer0.key]
  settings: {name: k8s-master-0, data-dir: /var/lib/etcddisk}

deckhouse:
  source: deckhouse/deckhouse candi/control-plane-kubeadm/v1beta4/patches/etcd.yaml.tpl
  state: stopped
  <<: &kubeadm
    volumes: {/var/lib/etcd: /var/lib/etcd, /etc/kubernetes/pki/etcd: /etc/kubernetes/pki/etcd}
    clients: https://IP:2379,https://127.0.0.1:2379
    tls: [/etc/kubernetes/pki/etcd/ca.crt, /etc/kubernetes/pki/etcd/server.crt, /etc/kubernetes/pki/etcd/server.key]
    peer_tls: [/etc/kubernetes/pki/etcd/ca.crt, /etc/kubernetes/pki/etcd/peer.crt, /etc/kubernetes/pki/etcd/peer.key]
    settings: {name: m1, data-dir: /var/lib/etcd}
  container:
    image: registry.example/deckhouse/ce@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
    securityContext: {runAsUser: 0, runAsGroup: 0, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}

kubeasz:
  source: easzlab/kubeasz roles/etcd/templates/etcd.service.j2
  state: stopped
  program: /opt/kube/bin/etcd
  service: {WorkingDirectory: /var/lib/etcd/}
  clients: https://IP:2379,http://127.0.0.1:2379
  tls: [/etc/kubernetes/ssl/ca.pem, /etc/etcd/ssl/etcd.pem, /etc/etcd/ssl/etcd-key.pem]
  settings: {name: etcd1, data-dir: /var/lib/etcd, auto-compaction-retention: 1, quota-backend-bytes: 8589934592}

opsnull:
  source: opsnull/follow-me-install-kubernetes-cluster 04.etcd集群.md
  state: data-deleted
  program: /opt/k8s/bin/etcd
  service: {WorkingDirectory: /data/k8s/etcd/data}
  clients: https://IP:2379,http://127.0.0.1:2379
  tls: [/etc/kubernetes/cert/ca.pem, /etc/etcd/cert/etcd.pem, /etc/etcd/cert/etcd-key.pem]
  settings: {name: k8s-01, data-dir: /data/k8s/etcd/data, wal-dir: /data/k8s/etcd/wal, election-timeout: 2000}

nixos:
  source: NixOS/nixpkgs nixos/modules/services/databases/etcd.nix
  state: data-deleted
  form: environment
  program: /nix/store/0a1b2c3d-etcd/bin/etcd
  service: {User: etcd}
  clients: http://127.0.0.1:2379
  peers: http://127.0.0.1:2380
  settings: {name: m1, data-dir: /var/lib/etcd, discovery: "", client-cert-auth: "", peer-client-cert-auth: ""}

romana:
  source: romana/kubernetes-ha etcd-bootstrap.yaml.t
  state: data-deleted
  volumes: {/var/etcd: /var/lib/etcd, /etc/kubernetes/: /etc/kubernetes}
  clients: http://IP:2379,http://127.0.0.1:2379
  peers: http://IP:2380
  settings: {name: etcd-1, data-dir: /var/etcd/data}

etcd-contrib:
  source: etcd-io/etcd contrib/systemd/etcd.service
  state: restored-by-root
  form: environment
  program: /usr/bin/etcd
  service: {User: etcd}
  clients: ""
  peers: ""
  endpoint: http://127.0.0.1:2379
  settings: {name: "%m", data-dir: /var/lib/etcd}

binary-install:
  source: long1318737396/k8s_install binary_install/offline/single/etcd.sh
  state: restored-by-root
  form: config-file
  file: /etc/etcd/etcd.config.yml
  clients: https://IP:2379,http://127.0.0.1:2379
  tls: [/etc/kubernetes/pki/etcd/etcd-ca.pem, /etc/kubernetes/pki/etcd/etcd.pem, /etc/kubernetes/pki/etcd/etcd-key.pem]
  settings:
    {name: k8s-master01, data-dir: /var/lib/etcd, wal-dir: /var/lib/etcd/wal, discovery: null, proxy: "off",
     strict-reconfig-check: false, enable-v2: true, log-outputs: [default], force-new-cluster: false}

kubeadm-rootless:
  source: kubernetes/kubernetes cmd/kubeadm/app/util/staticpod/utils_linux.go
  state: restored-by-root
  <<: *kubeadm
  pod: {securityContext: {runAsUser: 998, runAsGroup: 995}}
  container: {securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}
