apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: test
spec:
  snapshot:
    from: file:///srv/incident/own-steps/snapshot.db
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
  steps:
  - name: hold it here
    at: before-outage
    'on': local
    run: echo hold >> own-steps
    undo: echo undo >> own-steps
  - name: hold it there
    at: before-outage
    'on': all
    run: echo hold >> /var/tmp/own-steps
    undo: echo undo >> /var/tmp/own-steps
    timeout: 90s
    onFailure: warn
  - name: the team agrees
    at: before-controllers
    pause: Ask the team.
  - name: start it again
    at: after-verify
    run: echo start >> own-steps
