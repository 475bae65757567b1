# Restores the newest data of backup.yaml's store. Set RUNBOOK_AGE_IDENTITY and SLACK_WEBHOOK first.
# That data includes any accident. To stop before one, add: --snapshot 'file:///mnt/backups/prod?latest&until=TIME'
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: prod
spec:
  snapshot:
    from: file:///mnt/backups/prod?latest   # with the shipped log, so it loses only seconds
    require: signed
    signedBy:                       # REPLACE this with the keys in backup.yaml
      - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG3cOeYM5pUBLsUF3TISKzHzcNLbx950+1TyWGCK2J6e
  nodes:
    - {name: m1, host: cp1, peerURLs: ["https://10.0.1.10:2380"]}
    - {name: m2, host: cp2, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: m3, host: cp3, peerURLs: ["https://10.0.1.12:2380"]}
  workers: []                       # list yours, and the run restarts their kubelets
  steps:
    - name: list the volumes
      at: before-controllers
      on: any
      run: kubectl get persistentvolumes
    - name: the database team agrees
      at: before-controllers
      pause: Ask whether the listed volumes still exist.
  notify:
    - {urlFrom: {env: SLACK_WEBHOOK}, as: slack}
