# A snapshot every six hours, the log in between, and a weekly drill.
# `runbook init` writes this plan and restore.yaml for your cluster: see docs/backups.md#set-up.
apiVersion: runbook/v1
kind: EtcdBackup
metadata:
  name: prod
spec:
  store:
    url: file:///mnt/backups/prod   # a share outside the cluster; or s3://, gs://, az://
  encrypt:
    recipients:                     # REPLACE this with your own public keys, from age-keygen
      - age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
  sign: /etc/runbook/backup-signing.key
  signedBy:                         # REPLACE this with the public half of your signing key
    - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG3cOeYM5pUBLsUF3TISKzHzcNLbx950+1TyWGCK2J6e
  bundle: true                      # the CAs and manifests, for new machines
  follow: {keep: 48h}
  drill: {identityFile: /etc/runbook/backup.key}
  metrics: /var/lib/node_exporter/textfile_collector
  nodes:
    - {name: m1, host: cp1, peerURLs: ["https://10.0.1.10:2380"]}
    - {name: m2, host: cp2, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: m3, host: cp3, peerURLs: ["https://10.0.1.12:2380"]}
