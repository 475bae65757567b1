# yaml-language-server: $schema=../schemas/repair.schema.json
# Replaces a member that has lost or damaged its data. `runbook triage` writes such plans.
apiVersion: runbook/v1
kind: EtcdRepair
metadata:
  name: prod-eu1
spec:
  repair:  # the repairs run in this order; docs/repair.md describes the other kinds
    - replace: m2
  nodes:  # list every member, because the replaced member must know them all
    - {name: m1, host: cp1.internal, peerURLs: ["https://10.0.1.10:2380"]}
    - {name: m2, host: cp2.internal, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: m3, host: cp3.internal, peerURLs: ["https://10.0.1.12:2380"]}
