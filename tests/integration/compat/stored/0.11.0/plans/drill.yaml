# yaml-language-server: $schema=./drill.schema.json
# For your editor, write that file beside this one: runbook schema drill > drill.schema.json
# Restores a snapshot into a throwaway etcd and writes signed evidence: runbook drill drill.yaml
apiVersion: runbook/v1
kind: EtcdDrill
metadata:
  # The same name as in the backup plan. A snapshot of another cluster fails the drill.
  name: lab
spec:
  store:
    url: file:///srv/incident/store
  snapshot:
    # latest-verified, or random
    choose: latest-verified
    # The key that decrypts the snapshots; "" for $RUNBOOK_AGE_IDENTITY.
    identityFile: ""
  # data: etcd serves the snapshot. api: a real kube-apiserver reads it. cluster: the whole restore runs on a lab.
  level: data
  tools:
    # A directory with etcd, etcdctl and etcdutl; "" lets runbook find them.
    etcd: ""
  targets:
    rto: 15m
    rpo: 24h
  evidence:
    # An Ed25519 key from ssh-keygen; "" for a key that runbook creates on this machine.
    sign: ""
