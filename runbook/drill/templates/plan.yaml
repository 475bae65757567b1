# Restores a snapshot into a throwaway etcd and writes signed evidence: runbook drill ${file}
apiVersion: runbook/v1
kind: EtcdDrill
metadata:
  # The same name as in the backup plan. A snapshot of another cluster fails the drill.
  name: ${name}
spec:
  store:
    url: ${store}
    endpoint: ${endpoint}
    region: ${region}
  snapshot:
    name: ${snapshot}
    # latest-verified, or random
    choose: ${choose}
    # The key that decrypts the snapshots; "" for $RUNBOOK_AGE_IDENTITY.
    identityFile: ""
    # The drill fails unless one of these keys has signed the snapshot.
    require: ${require}
    signedBy: ${signed_by}
  # data: etcd serves the snapshot. api: a real kube-apiserver reads it. cluster: the whole restore runs on a lab.
  level: data
  tools:
    # A directory with etcd, etcdctl and etcdutl; "" lets runbook find them.
    etcd: ${etcd}
  targets:
    rto: 15m
    rpo: 24h
  evidence:
    # An Ed25519 key from ssh-keygen; "" for a key that runbook creates on this machine.
    sign: ""
