# Takes snapshots of a cluster, verifies and encrypts them, and uploads them to a store. This example shows every key.
# Only these are required: metadata.name, store.url, and the name, host and peerURLs of each node.
#
#   runbook snapshot save plans/backup.yaml        takes a snapshot now
#   runbook snapshot list plans/backup.yaml        shows what can be restored; add --max-age 1h to use it in CI
#   runbook snapshot schedule plans/backup.yaml    prints a CronJob and alerts; add --systemd to get a timer
#
# To restore the newest data, including the shipped log, write this in a restore plan:
#   from: "s3://example-backups/prod-eu1?latest"
apiVersion: runbook/v1
kind: EtcdBackup
metadata:
  name: prod-eu1                # the cluster's name; the snapshots' names start with it
  ticket: ""                    # free text
spec:
  store:
    # Credentials never come from a plan. docs/reference/stores-and-ssh.md says where runbook looks for them.
    url: s3://example-backups/prod-eu1    # or gs://, az://, file:///DIRECTORY, host://NODE/DIRECTORY
    endpoint: ""                # https://HOST:PORT if you do not use the cloud provider's own server
    region: eu-central-1
    addressing: path            # or host, if the provider wants the bucket in the host name
    serverSideEncryption: aws:kms         # or AES256; this is in addition to the encryption under `encrypt`
    kmsKey: ""                  # ID, alias or ARN of the key; if empty, the account's default key is used
    allowUnencrypted: false     # true says that you intend to store snapshots without `encrypt`
  sign: ""                      # an Ed25519 SSH key that signs each snapshot's metadata file
  signedBy: []                  # its public key; drills, and the plans that init writes from this one, require it
  compress: true                # with zstd
  bundle: false                 # true also stores the CAs and manifests, which you need to restore on new machines;
                                # see docs/other-clusters.md
  externalCA: false             # true if the hosts lack a CA's key on purpose; a bundle then cannot set up new machines
  encrypt:
    recipients:                 # age or SSH public keys; each of the matching private keys can decrypt a snapshot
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
    image: registry.example.com/runbook:0.12.0    # an image with runbook; see docs/install.md
    etcdImage: registry.k8s.io/etcd:3.5.21-0      # the image of the cluster's own etcd
    secret: runbook-store       # a Secret with the store's credentials as environment variables
    imagePullSecret: ""         # a Secret with the login for your registry
    serviceAccount: ""          # for a workload identity, such as IRSA
  follow:                       # log shipping with `runbook snapshot follow`; see docs/backups.md
    every: 5s                   # how often the write-ahead log is shipped
    base: 6h                    # how often a new base snapshot is taken
    keep: 48h                   # how long the shipped log and its base snapshots are kept
  drill:                        # with this key, `runbook snapshot schedule -o DIR` also sets up a weekly drill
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
  tools:                        # the programs on the hosts; if they are missing, those in etcd's image are used
    etcdctl: etcdctl
    etcdutl: etcdutl
    upload: ""                  # a directory on your machine with these programs, in case etcd's image lacks them
  paths:                        # kubeadm's defaults; plans/ha.yaml shows all paths
    workspace: /var/lib/etcd-runbook
  timeouts: {command: 60s, save: 30m}
