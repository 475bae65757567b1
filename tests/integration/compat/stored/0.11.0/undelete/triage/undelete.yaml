# yaml-language-server: $schema=file:///opt/runbook/lib/python3.15/site-packages/runbook/schemas/repair.schema.json
# Repairs etcd. Written by `runbook triage` 0.11.0, 2027-01-09 18:43 UTC, because the namespace shop was deleted at
#   about 2027-01-09T18:43:18Z.
apiVersion: runbook/v1
kind: EtcdRepair
metadata:
  name: kubernetes
spec:
  repair:
    - undelete: namespace/shop
  nodes:
    - name: m1
      host: 10.0.1.10
      peerURLs: ["https://10.0.1.10:2380"]
      clientURLs: ["https://10.0.1.10:2379"]
  ssh:
    user: root
    port: 22
    identityFile: /run/runbook-lab/released-0-11-0/id_ed25519
    knownHostsFile: /run/runbook-lab/released-0-11-0/known_hosts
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
