apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: tour}
spec:
  snapshot: {from: before.db}
  nodes:
    - {name: m1, host: cp1.example.com, peerURLs: ["https://192.0.2.10:2380"]}
    - {name: m2, host: cp2.example.com, peerURLs: ["https://192.0.2.11:2380"]}
    - {name: m3, host: cp3.example.com, peerURLs: ["https://192.0.2.12:2380"]}
