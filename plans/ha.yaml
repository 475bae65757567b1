# Restores etcd on three control planes. Each key has its default unless a comment says otherwise.
# Required are only metadata.name, snapshot.from, and name, host and peerURLs of each node.
#
#   runbook validate plans/ha.yaml     checks the plan, without connecting
#   runbook preview plans/ha.yaml      shows every step, without connecting; --commands adds the commands
#   runbook run plans/ha.yaml
#
# Durations: 90s, 1h30m. Paths are on the hosts, absolute and without "..", unless a comment says otherwise.
apiVersion: runbook/v1
kind: EtcdRestore

metadata:
  name: prod-eu1                # for the run, its directories and its token: a-z, 0-9, -; at most 40 characters
  ticket: INC-4711              # free text for the journal and the report; default: none
  description: ""               # for readers and your own tools, like the next two
  labels: {}
  annotations: {}

spec:
  snapshot:
    # On your machine: file:///path, or a path relative to this file. On a node's disk: host://m1/opt/backup/etcd.db
    # In a store of `runbook snapshot save` (s3://, gs://, az://, file:///DIRECTORY, host://m1/DIRECTORY):
    #   from: "s3://example-backups/prod-eu1?latest"                       recommended: the newest data, with the log
    #   from: "s3://example-backups/prod-eu1?latest=verified"              only the newest snapshot, maybe hours older
    #   from: "s3://example-backups/prod-eu1?at=2026-04-09T14:00:00Z"      the newest snapshot until then
    #   from: s3://example-backups/prod-eu1/prod-eu1-20260409t140000z-3f2a.db.zst.age                      this one
    #   from: member://freshest                                            a member's own data; see docs/reference/sources.md
    #   from: "etcd.db?until=before-delete:namespace/payments"             a point in time
    from: file:///srv/backups/etcd-20260409-140000.db
    # As sha256sum prints it; verified on each machine that reads the file. Default: computed when it is first read.
    sha256: 5b7c1f0e3a9d8c6b4f2e1d0c9b8a79685746352413021f0e9d8c7b6a59483726
    require: ""                 # signed: only a snapshot from a store, signed by a key in signedBy
    signedBy: []                # ssh-ed25519 …: the public key of the backup plan's spec.sign
    allowMissingTrailer: false  # true only for a raw copy of member/snap/db, which has no checksum at its end
    store: {endpoint: "", region: ""}          # of an object store; default: from the environment
    identityFile: ""            # file on your machine that decrypts the snapshot: age identities, or an SSH private
                                # key; RUNBOOK_AGE_IDENTITY overrides it; default: none
    # Triage lists the copies with writes that this source lacks, and the run names them:
    # newerCopies: [{source: "host://m2/var/backups/etcd.db", revision: 4711, lastWrite: "2026-04-09T15:00:00Z", otherCluster: false}]

  cluster:
    token: $RUN                 # the run ID: different for each run, so that old and new members never mix
    # bumpRevision: 1000000000  # revisions to skip, so that no watch sees one twice; default: as many billions as needed
    markCompacted: true         # false only together with bumpRevision: 0

  nodes:                        # all control planes of the cluster
    - name: m1                  # the etcd member's name; with kubeadm, the node's name
      host: cp1.internal        # SSH destination: a name, an address, or a Host in ~/.ssh/config
      peerURLs: ["https://10.0.1.10:2380"]
      clientURLs: ["https://10.0.1.10:2379"]   # the default: each peer host with port 2379
      apiServer:                # only if kube-apiserver.yaml differs from the defaults
        bindAddress: ""         # its --bind-address; "": all addresses
        securePort: 6443
    - name: m2
      host: cp2.internal
      peerURLs: ["https://10.0.1.11:2380"]
    - name: m3
      host: cp3.internal
      peerURLs: ["https://10.0.1.12:2380"]
      ssh: {port: 2222, user: ops}             # overrides spec.ssh for this node, key by key
      paths: {dataDir: /data/etcd}             # overrides spec.paths for this node, key by key

  workers:                      # their kubelets are restarted afterwards, against phantom pods; default: none
    - worker1.internal
    - host: worker2.internal
      ssh: {user: ops}

  ssh:
    user: root
    port: 22
    identityFile: ~/.ssh/id_ed25519            # on your machine; default "": the agent and ~/.ssh/config
    knownHostsFile: ~/.ssh/known_hosts         # on your machine; hosts that are not in it are refused
    jump: ops@bastion.internal:22              # [user@]host[:port]; default "": as in ~/.ssh/config
    sudo: auto                  # auto (only if the login is not root) | always | never
    connectTimeout: 10s
    transport: auto             # auto (Fabric, and your ssh for what Paramiko cannot do) | fabric | openssh
    machineID: ""               # for a node with `transport: local`: its /etc/machine-id

  etcd: {runsAs: static-pod, unit: ""}              # or {runsAs: systemd, unit: etcd.service}
  controlPlane: {runsAs: static-pod, hosts: []}     # or systemd; hosts: the API servers', if they are not the nodes

  tools:
    etcd: ""                    # the server for a rollback; "": a copy of the running one, made during preparation
    etcdctl: etcdctl            # on the hosts: a name on PATH or an absolute path; else from etcd's image
    etcdutl: etcdutl
    upload: ""                  # a directory on your machine with etcdctl, etcdutl or crictl; default: none

  paths:
    manifests: /etc/kubernetes/manifests
    dataDir: /var/lib/etcd      # the hostPath behind etcd's --data-dir
    walDir: ""                  # the hostPath behind etcd's --wal-dir, if etcd.yaml has one
    etcdCA: /etc/kubernetes/pki/etcd/ca.crt
    etcdCert: /etc/kubernetes/pki/etcd/server.crt
    etcdKey: /etc/kubernetes/pki/etcd/server.key
    kubeconfig: /etc/kubernetes/admin.conf
    workspace: /var/lib/etcd-runbook           # directories of the runs; must survive a reboot

  restore:
    strategy: swap              # by renaming, within the data directory; or new-directory
    owner: keep                 # keep (owner, mode and security label of the old directory) | user:group
    startKubelet: false         # true: in a cluster that is down, start stopped kubelets with the restored data

  timeouts: {stop: 120s, quorum: 120s, apiServer: 180s, nodesReady: 300s, command: 60s, restore: 30m}

  verify:
    nodesReady: true
    pods: true
    secrets: [default/known]    # namespace/name; must be readable through the API afterwards; default: none
    rbac:                       # must exist afterwards; default: none
      - clusterrole/cluster-admin
      - role/kube-system/kube-proxy
    checks:                     # your own; run is shell text; default: none
      - name: payments answers
        on: local               # local (your machine) | all | a node's name
        run: curl -fsS https://payments.internal/healthz
        within: 60s

  steps: []                     # your own commands and pauses, as in gitops.yaml; for example:
  # steps: [{name: hold, at: before-outage, run: ./hold.sh, undo: ./free.sh, timeout: 60s, onFailure: halt, pause: ""}]

  directory: ""                 # where relative paths and local commands start; default: beside this file

  ignoreChecks: []              # checks that are wrong about this cluster, and shall only warn; for example:
  # ignoreChecks: [{check: disk-space, reason: the volume grows on demand}]

  notify:                       # webhooks that get the events of a run; default: none
    - urlFrom: {env: SLACK_WEBHOOK, file: ""}  # where your machine has the URL: a variable or a file, never the plan
      on: [outage, halted, complete, unverified, rolled-back]
      as: slack                 # slack | pagerduty | generic (all fields as JSON, the default)
      headersFrom: {env: "", file: ""}     # further HTTP headers, one a line; default: none
      routingKeyFrom: {env: "", file: ""}  # only for pagerduty
