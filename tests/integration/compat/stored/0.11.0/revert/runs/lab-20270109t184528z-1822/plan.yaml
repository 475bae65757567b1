apiVersion: runbook/v1
kind: EtcdRepair
metadata:
  name: lab
spec:
  nodes:
  - host: 10.0.1.10
    name: m1
    peerURLs:
    - https://10.0.1.10:2380
  repair:
  - from: /etc/kubernetes/manifests.old
    revertManifests: m1
  ssh:
    connectTimeout: 5s
    identityFile: /run/runbook-lab/released-0-11-0/id_ed25519
    knownHostsFile: /run/runbook-lab/released-0-11-0/known_hosts
