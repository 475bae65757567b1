# Restores etcd on three control planes. Each key shows its default value, unless a comment says otherwise.
# Only these keys are required: metadata.name, snapshot.from, and the name, host and peerURLs of each node.
#
#   runbook validate plans/ha.yaml     checks the plan, without connecting
#   runbook preview plans/ha.yaml      shows every step, without connecting; --commands adds the commands
#   runbook run plans/ha.yaml
#
# Write durations like 90s or 1h30m. Unless a comment says otherwise, a path is an absolute path on the hosts.
apiVersion: runbook/v1
kind: EtcdRestore

metadata:
  name: prod-eu1                # used in the run's ID and directories; at most 40 characters of a-z, 0-9 and -
  ticket: INC-4711              # free text for the journal and the report; default: none
  description: ""               # runbook does not use description, labels and annotations; they are for you
  labels: {}
  annotations: {}

spec:
  snapshot:
    # On your machine: file:///path, or a path relative to this file. On a node's disk: host://m1/opt/backup/etcd.db
    # In a store of `runbook snapshot save` (s3://, gs://, az://, file:///DIRECTORY, host://m1/DIRECTORY):
    #   from: "s3://example-backups/prod-eu1?latest"                       recommended: the newest data, with the log
    #   from: "s3://example-backups/prod-eu1?latest=verified"              only the newest snapshot, maybe hours older
    #   from: "s3://example-backups/prod-eu1?at=2026-04-09T14:00:00Z"      the newest snapshot at that time
    #   from: s3://example-backups/prod-eu1/prod-eu1-20260409t140000z-3f2a.db.zst.age                      one named snapshot
    #   from: member://freshest                                            a member's own data; see docs/restore.md
    #   from: "etcd.db?until=before-delete:namespace/payments"             a point in time
    from: file:///srv/backups/etcd-20260409-140000.db
    # The file's checksum, which is verified on each machine that reads it. Default: computed when it is first read.
    sha256: 5b7c1f0e3a9d8c6b4f2e1d0c9b8a79685746352413021f0e9d8c7b6a59483726
    require: ""                 # with "signed", the snapshot must come from a store, and be signed by a key in signedBy
    signedBy: []                # the public key (ssh-ed25519 …) that matches spec.sign in the backup plan
    allowMissingTrailer: false  # true only for a raw copy of member/snap/db, which has no checksum at its end
    store: {endpoint: "", region: "", addressing: path}  # for an object store; "" means from the environment
    forkStore: {url: ""}        # your store, if `from` is elsewhere: it gets the record of the restore; keys as in store
    identityFile: ""            # file on your machine that decrypts the snapshot: age identities, or an SSH private
                                # key; RUNBOOK_AGE_IDENTITY overrides it; default: none
    # If other copies have writes that this source lacks, triage lists them here, and the run warns you about them:
    # newerCopies: [{source: "host://m2/var/backups/etcd.db", revision: 4711, lastWrite: "2026-04-09T15:00:00Z", otherCluster: false}]
    # It lists the copies of another history that ended earlier in the same way:
    # olderCopies: [{source: "host://m3/var/backups/etcd.db", revision: 815, lastWrite: "2026-03-01T09:00:00Z", otherCluster: false}]

  cluster:
    token: $RUN                 # $RUN is the run's ID, so the token is always new, and old and new members never mix
    # bumpRevision: 1000000000  # added to the revision, so that clients notice; default: as many billions as needed
    markCompacted: true         # false only together with bumpRevision: 0

  nodes:                        # all control planes of the cluster
    - name: m1                  # the etcd member's name; with kubeadm, the node's name
      host: cp1.internal        # SSH destination: a name, an address, or a Host in ~/.ssh/config
      peerURLs: ["https://10.0.1.10:2380"]
      clientURLs: ["https://10.0.1.10:2379"]   # the default: each peer host with port 2379
      apiServer:                # only if kube-apiserver.yaml differs from the defaults
        bindAddress: ""         # its --bind-address; empty means all addresses
        securePort: 6443
    - name: m2
      host: cp2.internal
      peerURLs: ["https://10.0.1.11:2380"]
    - name: m3
      host: cp3.internal
      peerURLs: ["https://10.0.1.12:2380"]
      ssh: {port: 2222, user: ops}             # overrides spec.ssh for this node, key by key
      paths: {dataDir: /data/etcd}             # overrides spec.paths for this node, key by key

  workers:                      # their kubelets are restarted afterwards, so that no stale pods keep running;
                                # default: none
    - worker1.internal
    - host: worker2.internal
      ssh: {user: ops}

  ssh:
    user: root
    port: 22
    identityFile: ~/.ssh/id_ed25519            # on your machine; default: your SSH agent and ~/.ssh/config
    knownHostsFile: ~/.ssh/known_hosts         # on your machine; hosts that are not in it are refused
    jump: ops@bastion.internal:22              # [user@]host[:port]; default: as in ~/.ssh/config
    sudo: auto                  # auto (only if the login is not root) | always | never
    connectTimeout: 10s
    transport: auto             # auto (the built-in client, and your own ssh where it is needed) | fabric | openssh
    machineID: ""               # for a node with `transport: local`: its /etc/machine-id

  etcd: {runsAs: static-pod, unit: ""}              # or {runsAs: systemd, unit: etcd.service}
  controlPlane: {runsAs: static-pod, hosts: []}     # or systemd; list hosts if the API servers are not on the nodes

  tools:
    etcd: ""                    # the etcd program that a rollback uses; if empty, runbook copies the running one
    etcdctl: etcdctl            # a name on PATH or an absolute path; if it is missing, the one in etcd's image is used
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
    workspace: /var/lib/etcd-runbook           # where runs keep their files; it must survive a reboot

  restore:
    strategy: swap              # swap (rename directories inside the data directory) | new-directory
    owner: keep                 # keep (owner, mode and security label of the old directory) | user:group
    startKubelet: false         # true starts stopped kubelets after the data is restored, if the cluster is down
    protect: true               # false restores volumes and Jobs exactly as the snapshot has them

  timeouts: {stop: 120s, quorum: 120s, apiServer: 180s, nodesReady: 300s, command: 60s, restore: 30m}

  verify:
    nodesReady: true
    pods: true
    secrets: [default/known]    # namespace/name; must be readable through the API afterwards; default: none
    rbac:                       # must exist afterwards; default: none
      - clusterrole/cluster-admin
      - role/kube-system/kube-proxy
    checks:                     # your own checks, each with a shell command in `run`; default: none
      - name: payments answers
        on: local               # local (your machine) | all | a node's name
        run: curl -fsS https://payments.internal/healthz
        within: 60s

  steps: []                     # custom steps: your own commands and pauses, as in gitops.yaml; for example:
  # steps: [{name: hold, at: before-outage, run: ./hold.sh, undo: ./free.sh, timeout: 60s, onFailure: halt, pause: ""}]

  directory: ""                 # where local commands run, and relative paths start; default: this file's directory

  ignoreChecks: []              # checks that are wrong about this cluster, and should only warn; for example:
  # ignoreChecks: [{check: disk-space, reason: the volume grows on demand}]

  notify:                       # webhooks that get the events of a run; default: none
    - urlFrom: {env: SLACK_WEBHOOK, file: ""}  # the environment variable or file that contains the secret URL
      on: [outage, halted, complete, unverified, rolled-back]
      as: slack                 # slack | pagerduty | generic (all fields as JSON, the default)
      headersFrom: {env: "", file: ""}     # extra HTTP headers, one per line; default: none
      routingKeyFrom: {env: "", file: ""}  # only for pagerduty
