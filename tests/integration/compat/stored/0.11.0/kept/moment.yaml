apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: test
spec:
  snapshot:
    from: member://freshest?until=before-delete:namespace/shop
  nodes:
  - name: m1
    host: 10.0.1.10
    peerURLs:
    - https://10.0.1.10:2380
  ssh:
    identityFile: /run/runbook-lab/released-0-11-0/id_ed25519
    knownHostsFile: /run/runbook-lab/released-0-11-0/known_hosts
  verify:
    secrets:
    - default/known
    rbac:
    - clusterrole/cluster-admin
