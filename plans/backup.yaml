# Takes snapshots of a cluster, verifies and encrypts them, and uploads them to a store. Shows every key. Required are
# only metadata.name, store.url, and name, host and peerURLs of each node.
#
#   runbook snapshot save plans/backup.yaml        takes a snapshot now
#   runbook snapshot list plans/backup.yaml        says what can be restored; --max-age 1h: a check for CI
#   runbook snapshot schedule plans/backup.yaml    prints a CronJob and alerts; --systemd: a timer
#
# In a restore plan, the newest data, with the shipped log, is: from: "s3://example-backups/prod-eu1?latest"
apiVersion: runbook/v1
kind: EtcdBackup
metadata:
  name: prod-eu1                # the cluster's name; the snapshots' names start with it
  ticket: ""                    # free text
spec:
  store:
    # Credentials never come from a plan. docs/reference/stores.md lists their sources.
    url: s3://example-backups/prod-eu1    # or gs://, az://, file:///DIRECTORY, host://NODE/DIRECTORY
    endpoint: ""                # https://HOST:PORT of a store other than the provider's own
    region: eu-central-1
    serverSideEncryption: aws:kms         # or AES256; in addition to age below
    kmsKey: ""                  # ID, alias or ARN of the key; "": the account's default key
  sign: ""                      # an Ed25519 SSH key that signs each snapshot's metadata file
  compress: true                # with zstd
  bundle: false                 # true: also the CAs and manifests, for a restore on new machines (docs/other-clusters.md)
  externalCA: false             # true: the hosts lack a CA's key on purpose, so a bundle cannot build new machines
  encrypt:
    recipients:                 # public keys (age-keygen, ssh-keygen -t ed25519); each private key can decrypt
      - age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
  keep:                         # the newest verified snapshot is always kept
    last: 28
    hourly: 0
    daily: 14
    weekly: 8
    monthly: 6
  schedule:
    pace: production            # busy: every hour, production: every six hours, staging: every day
    cron: ""                    # five cron fields, instead of pace
    deadline: 30m
    namespace: kube-system
    image: registry.example.com/runbook:0.9.0     # an image with runbook: docs/install.md
    etcdImage: registry.k8s.io/etcd:3.5.21-0      # the image of the cluster's own etcd
    secret: runbook-store       # a Secret with the store's credentials as environment variables
    imagePullSecret: ""         # a Secret with the login for your registry
    serviceAccount: ""          # for a workload identity, such as IRSA
  follow:                       # for `runbook snapshot follow`: docs/backups.md
    every: 5s                   # ships the write-ahead log
    base: 6h                    # takes a new base snapshot
    keep: 48h                   # how far back the log reaches; its bases stay as long
  drill:                        # `runbook snapshot schedule -o DIR` then also writes a weekly drill
    identityFile: ""            # the private key, if the snapshots are encrypted
  metrics: /var/lib/node_exporter/textfile_collector
  nodes:
    - name: m1
      host: cp1.internal
      peerURLs: ["https://10.0.1.10:2380"]
    - name: m2
      host: cp2.internal
      peerURLs: ["https://10.0.1.11:2380"]
    - name: m3
      host: cp3.internal
      peerURLs: ["https://10.0.1.12:2380"]
  ssh:
    user: root
  etcd: {runsAs: static-pod}    # or {runsAs: systemd, unit: etcd.service}
  tools:                        # on the hosts; else from etcd's image
    etcdctl: etcdctl
    etcdutl: etcdutl
    upload: ""                  # a directory on your machine with them, for an image without them
  paths:                        # kubeadm's defaults; plans/ha.yaml shows all
    workspace: /var/lib/etcd-runbook
  timeouts: {command: 60s, save: 30m}
