# yaml-language-server: $schema=../schemas/plan.schema.json
#
# Moves a cluster whose control planes all have new addresses. etcd cannot change its member list without a quorum, so
# this plan restores the members' own data. `runbook triage` writes such a plan; see docs/repair.md.
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: prod-eu1
spec:
  snapshot:
    from: member://freshest
  nodes:                          # with their new addresses
    - {name: m1, host: 10.0.2.10, peerURLs: ["https://10.0.2.10:2380"]}
    - {name: m2, host: 10.0.2.11, peerURLs: ["https://10.0.2.11:2380"]}
    - {name: m3, host: 10.0.2.12, peerURLs: ["https://10.0.2.12:2380"]}
  workers: [10.0.2.50]
  endpoint: 10.0.2.2:6443         # only if the load balancer has moved too
  restore:
    readdress:
      - {node: m1, oldAddress: 10.0.1.10}
      - {node: m2, oldAddress: 10.0.1.11}
      - {node: m3, oldAddress: 10.0.1.12}
