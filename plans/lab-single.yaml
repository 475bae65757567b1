# Restores a lab with one control plane. The steps are the same as with three.
#
#   runbook lab up --nodes 1
#   runbook lab snapshot /run/runbook-lab/default/snapshot.db
#   runbook preview plans/lab-single.yaml
#   runbook run plans/lab-single.yaml
#   runbook lab down
#
# The hosts are network namespaces on this machine. Because knownHostsFile is the lab's, runbook connects from the lab's
# operator namespace: the addresses are those of the lab's hosts, and no traffic leaves this machine.
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: lab-single
spec:
  snapshot:
    from: file:///run/runbook-lab/default/snapshot.db
  nodes:
    - name: m1
      host: 10.0.1.10
      peerURLs: ["https://10.0.1.10:2380"]
  ssh:
    user: root
    identityFile: /run/runbook-lab/default/id_ed25519
    knownHostsFile: /run/runbook-lab/default/known_hosts
  verify:
    secrets: [default/known]
    rbac: [clusterrole/cluster-admin]
