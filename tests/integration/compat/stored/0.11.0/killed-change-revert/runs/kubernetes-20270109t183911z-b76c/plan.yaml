# yaml-language-server: $schema=file:///opt/runbook/lib/python3.15/site-packages/runbook/schemas/repair.schema.json
# Puts objects back into an earlier state. Written by `runbook revert` 0.11.0, 2027-01-09 18:39 UTC.
apiVersion: runbook/v1
kind: EtcdRepair
metadata:
  name: kubernetes
spec:
  repair:
    - revert: /registry/
      from: "member://freshest?until=84"
      through: "92"
      revisions: "85-86,88,90,92"
      changes:
        - "85: by helm (shop.v2), 2 updated, 2 created: secrets/default/sh.helm.release.v1.shop.v2, configmaps/default/prices, configmaps/default/banner, secrets/default/sh.helm.release.v1.shop.v1"
      unattributed: ["93: 1 deleted: configmaps/default/stock"]
  nodes:
    - name: m1
      host: 10.0.1.10
      peerURLs: ["https://10.0.1.10:2380"]
      clientURLs: ["https://10.0.1.10:2379"]
  ssh:
    user: root
    port: 22
    identityFile: /run/runbook-lab/released-more/id_ed25519
    knownHostsFile: /run/runbook-lab/released-more/known_hosts
    jump: ""
    sudo: auto  # auto: only if the user is not root
    connectTimeout: 10s
  tools:
    etcdctl: etcdctl
    etcdutl: etcdutl
    upload: ""  # directory on your machine with etcdctl, etcdutl or crictl, if needed
  paths:
    manifests: /etc/kubernetes/manifests
    dataDir: /var/lib/etcd
    walDir: ""
    etcdCA: /etc/kubernetes/pki/etcd/ca.crt
    etcdCert: /etc/kubernetes/pki/etcd/server.crt
    etcdKey: /etc/kubernetes/pki/etcd/server.key
    kubeconfig: /etc/kubernetes/admin.conf
    workspace: /var/lib/etcd-runbook
