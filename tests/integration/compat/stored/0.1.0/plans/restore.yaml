# Restores etcd. Written by `runbook init` 0.1.0, 2026-12-26 02:56 UTC, from what these said:
# - root@10.0.1.10: m1; etcd 3.5.16 answers, image 3.5.15-0; API server answers, Kubernetes 1.30.14
# What stands here was read there, unless a comment says otherwise. Look through it; then:
#
#   runbook preview --check plan.yaml
#   runbook run plan.yaml
#
# WARNING: /var/tmp/snapshot.db on m1: its checksum was not compared: `runbook preview --check` does that
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  # the cluster's name in /etc/kubernetes/admin.conf; names the run, its directories and its token
  name: kubernetes
spec:
  snapshot:
    # /var/tmp/snapshot.db on m1: its checksum was not compared: `runbook preview --check` does that
    from: host://m1/var/tmp/snapshot.db
    sha256: ""  # taken when the file is first read
    allowMissingTrailer: false
  cluster:
    token: $RUN  # the run's id, so that old and new members never mix
    # the living cluster is at revision 84; snapshot 52 + bump = 1000000052 is above it
    bumpRevision: 1000000000
    markCompacted: true
  nodes:
    - name: m1
      host: 10.0.1.10
      peerURLs: ["https://10.0.1.10:2380"]
      clientURLs: ["https://10.0.1.10:2379"]
  workers: []
  ssh:
    user: root
    port: 22
    identityFile: /run/runbook-lab/released-0-1-0/id_ed25519
    knownHostsFile: /run/runbook-lab/released-0-1-0/known_hosts
    jump: ""
    sudo: auto  # where the login is not root; it is always sudo -n
    connectTimeout: 10s
  # m1: etcdutl 3.5.16
  tools:
    etcdctl: etcdctl
    etcdutl: etcdutl
    upload: ""  # a directory here with both, brought along where hosts have none
  paths:
    # m1: the kubelet's config.yaml could not be read: kubeadm's own place
    manifests: /etc/kubernetes/manifests
    dataDir: /var/lib/etcd
    walDir: ""
    etcdCA: /etc/kubernetes/pki/etcd/ca.crt
    etcdCert: /etc/kubernetes/pki/etcd/server.crt
    etcdKey: /etc/kubernetes/pki/etcd/server.key
    kubeconfig: /etc/kubernetes/admin.conf
    workspace: /var/lib/etcd-runbook
  restore:
    # as the old data has it: root:root 700
    owner: keep
  timeouts: {stop: 120s, quorum: 120s, apiServer: 180s, nodesReady: 300s, command: 60s, restore: 30m}
  verify:
    nodesReady: true
    pods: true
    # made at revision 15, before the snapshot, and still there
    secrets: ["default/known"]
    rbac: ["clusterrole/cluster-admin"]
    checks: []  # your own: {name: …, on: local, run: shell text, within: 60s}
