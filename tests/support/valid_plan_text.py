"""The text of a valid plan, into which tests put errors."""

GOOD = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: prod
spec:
  snapshot:
    from: file:///srv/etcd.db
  nodes:
    - name: m1
      host: cp1
      peerURLs: ["https://10.0.1.10:2380"]
    - name: m2
      host: cp2
      peerURLs: ["https://10.0.1.11:2380"]
    - name: m3
      host: cp3
      peerURLs: ["https://10.0.1.12:2380"]
"""
