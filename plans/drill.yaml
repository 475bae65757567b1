# Restores the newest snapshot of backup.yaml into a throwaway etcd and API server, and writes signed evidence.
#
#   runbook drill plans/drill.yaml
#   runbook drill schedule plans/drill.yaml --systemd     # prints a timer that runs the drill every night
#   runbook drill plans/drill.yaml --game-day             # practise on a lab with this data
apiVersion: runbook/v1
kind: EtcdDrill
metadata:
  name: prod-eu1                  # as in the backup plan; a snapshot of another cluster fails the drill
spec:
  store:
    url: s3://example-backups/prod-eu1
  snapshot:
    choose: latest-verified       # or random, with `within: 168h`; or follow, optionally with `until: "MOMENT"`
    identityFile: /etc/runbook/age-identity.txt
  level: api                      # data, api or cluster
  verify:
    encryptionConfig: /etc/runbook/encryption.yaml    # only if Secrets are encrypted at rest
    secrets: [default/known]
    rbac: [clusterrole/cluster-admin]
    checks:
      - name: coredns
        run: kubectl -n kube-system get deployment coredns
  targets:
    rto: 15m
    rpo: 24h
  evidence:
    sign: /etc/runbook/drill-key  # ssh-keygen -t ed25519 -N '' -f FILE
  metrics: /var/lib/node_exporter/textfile_collector     # a directory
  schedule:
    cron: "30 3 * * *"
    overdue: 48h                  # alert if no drill has passed for this long
