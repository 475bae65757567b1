# yaml-language-server: $schema=./plan.schema.json
# For your editor, write that file beside this one: runbook schema restore > plan.schema.json
# Restores etcd. Written by `runbook init` 0.11.0, 2027-01-09 18:42 UTC, from these hosts:
# - root@10.0.1.10: no control plane
# All values are from these hosts, unless a comment says otherwise. Review them, then:
#
#   runbook preview --check /srv/incident/new/plan.yaml
#   runbook run /srv/incident/new/plan.yaml
#
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: lab
spec:
  snapshot:
    from: "file:///srv/incident/new/store?latest"
    sha256: ""  # from the snapshot's metadata file
    allowMissingTrailer: false
  cluster:
    token: $RUN  # the run's id, so that old and new members never mix
    # no etcd reported its revision; with this bump, the restored revision is above any revision that clients may
    #   have seen
    bumpRevision: 1799520136000000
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
  restore:
    owner: keep
    freshHosts:
      # point this address to the new machines before the run, or write another one here
      endpoint: "10.0.1.10:6443"
      oldEndpoint: "10.0.1.10:6443"
      oldServers: ["10.0.1.10:6443"]
      removeNodes: ["m1"]  # the lost control planes; their labels are not copied
      taint: false  # as the old control planes had it
      files:  # from the bundle
        - /etc/kubernetes/pki/ca.crt
        - /etc/kubernetes/pki/ca.key
        - /etc/kubernetes/pki/front-proxy-ca.crt
        - /etc/kubernetes/pki/front-proxy-ca.key
        - /etc/kubernetes/pki/etcd/ca.crt
        - /etc/kubernetes/pki/etcd/ca.key
        - /etc/kubernetes/pki/sa.key
        - /etc/kubernetes/pki/sa.pub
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
    secrets: ["default/known"]
    rbac: ["clusterrole/cluster-admin"]
    checks: []  # custom checks: {name: …, on: local, run: shell text, within: 60s}
