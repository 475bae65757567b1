apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: test
spec:
  snapshot:
    from: file:///srv/incident/kept_data/snapshot.db
    forkStore:
      url: file:///srv/incident/kept_data/store
  nodes:
  - name: m1
    host: 10.0.1.10
    peerURLs:
    - https://10.0.1.10:2380
  ssh:
    identityFile: /run/runbook-lab/released-more/id_ed25519
    knownHostsFile: /run/runbook-lab/released-more/known_hosts
  verify:
    secrets:
    - default/known
    rbac:
    - clusterrole/cluster-admin
