# yaml-language-server: $schema=../schemas/fleet.schema.json
# The clusters for `runbook fleet`; see docs/drills.md. Only clusters and evidence.url are required.
apiVersion: runbook/v1
kind: Fleet
metadata:
  name: platform
spec:
  # These keys mean the same as in a drill plan. They apply to every cluster, unless the cluster overrides them.
  store: {endpoint: "https://s3.internal:9000", region: eu-central-1}
  snapshot: {choose: latest-verified, identityFile: /etc/runbook/keys/age, require: "", signedBy: []}
  level: data
  nodes: 0
  tools: {etcd: "", apiserver: ""}
  targets: {rpo: 6h, rto: 10m}

  clusters:
    - name: prod-eu1
      labels: {env: prod, team: payments}
      store: {url: s3://backups/prod-eu1}
      level: api
      targets: {rpo: 90m}
      verify:
        encryptionConfig: /etc/runbook/keys/prod-eu1-encryption.yaml
        secrets: [payments/database]
        rbac: [clusterrole/cluster-admin]
        # Your own checks run in the image, which has no kubectl unless you add it:
        # checks: [{name: ledger exists, run: kubectl -n payments get deployment ledger, within: 30s}]
    - name: prod-us1
      labels: {env: prod}
      store: {url: s3://backups/prod-us1, endpoint: "https://s3.us.internal:9000", region: us-east-1}
    - name: staging
      labels: {env: staging}
      store: {url: s3://backups/staging}
      snapshot: {choose: random, within: 168h}

  timeout: 30m                    # the time limit for one cluster
  metrics: ""                     # the directory of Prometheus' textfile collector; a CronJob cannot use it
  evidence:
    url: s3://backups/evidence    # one store for all clusters
    sign: /etc/runbook/keys/sign

  schedule:
    cron: "30 3 * * *"
    deadline: 6h                  # the time limit for the whole Job
    overdue: 48h                  # the report calls a cluster overdue if its last proven drill is older than this
    namespace: runbook
    image: registry.internal/runbook:0.12.0
    secret: store-credentials     # a Secret whose keys become environment variables
    keys: drill-keys              # a Secret that is mounted at /etc/runbook/keys
    parallelism: 2
    retries: 3                    # used if a store does not answer; a bad backup is not retried
    maxFailed: 10000              # stop the Job if more clusters than this have failed
    cpu: 500m
    memory: 2Gi
    disk: 8Gi
    networks: [10.0.8.0/24]       # where the stores are
    ports: []                     # default: the ports of the endpoints
