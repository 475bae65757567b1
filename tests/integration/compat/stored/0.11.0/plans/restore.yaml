# yaml-language-server: $schema=./plan.schema.json
# For your editor, write that file beside this one: runbook schema restore > plan.schema.json
# Restores etcd. Written by `runbook init` 0.11.0, 2027-01-09 18:37 UTC, from these hosts:
# - root@10.0.1.10: m1; etcd 3.5.16 answers, image 3.5.15-0; API server answers, Kubernetes 1.30.14
# All values are from these hosts, unless a comment says otherwise. Review them, then:
#
#   runbook preview --check plan.yaml
#   runbook run plan.yaml
#
# WARNING: the checksum of /var/tmp/snapshot.db on m1 is not verified yet: run `runbook preview --check`
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  # from the cluster's name in /etc/kubernetes/admin.conf; the run, its directories and its token are named after it
  name: kubernetes
spec:
  snapshot:
    # the checksum of /var/tmp/snapshot.db on m1 is not verified yet: run `runbook preview --check`
    from: host://m1/var/tmp/snapshot.db
    sha256: ""  # computed when the file is first read
    allowMissingTrailer: false
  cluster:
    token: $RUN  # the run's id, so that old and new members never mix
    # without bumpRevision, the bump is a billion, or as many billions as the cluster needs
    # if no host can tell the run the cluster's last revision, the bump comes from the clock
    # the running cluster has revision 38; the restored revision will be higher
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
    identityFile: /run/runbook-lab/released-0-11-0/id_ed25519
    knownHostsFile: /run/runbook-lab/released-0-11-0/known_hosts
    jump: ""
    sudo: auto  # auto: only if the user is not root
    connectTimeout: 10s
  etcd:
    runsAs: static-pod
  controlPlane:
    runsAs: static-pod
  # m1: etcdutl 3.5.16
  tools:
    etcdctl: etcdctl
    etcdutl: etcdutl
    upload: ""  # directory on your machine with etcdctl, etcdutl or crictl, if needed
  paths:
    # m1: kubeadm's default, because the kubelet's config.yaml is not readable
    manifests: /etc/kubernetes/manifests
    dataDir: /var/lib/etcd
    walDir: ""
    etcdCA: /etc/kubernetes/pki/etcd/ca.crt
    etcdCert: /etc/kubernetes/pki/etcd/server.crt
    etcdKey: /etc/kubernetes/pki/etcd/server.key
    kubeconfig: /etc/kubernetes/admin.conf
    workspace: /var/lib/etcd-runbook
  restore:
    # owner of the old data: root:root 700
    owner: keep
  timeouts:
    stop: 120s
    quorum: 120s
    apiServer: 180s
    nodesReady: 300s
    command: 60s
    restore: 30m
  verify:
    nodesReady: true
    pods: true
    # created at revision 15, before the snapshot, and still in the cluster
    secrets: ["default/known"]
    rbac: ["clusterrole/cluster-admin"]
    checks: []  # custom checks: {name: …, on: local, run: shell text, within: 60s}
