hosts:
  all:
    answers:
      distribution.LOOK: |
        rancher k3s unit k3s
        rancher k3s data-dir /var/lib/rancher/k3s
        rancher k3s store etcd
        rancher k3s joins yes
        rancher k3s snapshots /var/lib/rancher/k3s/server/db/snapshots
        sign /var/lib/rancher/k3s
finds:
- {host: m1, severity: blocks, saw: k3s, do: ["no restore", "m1: `k3s server --cluster-reset"]}
- {host: m2, severity: blocks, saw: k3s, do: "m2, m3: `mv -T /var/lib/rancher/k3s/server/db "}
- {host: m3, severity: blocks, saw: k3s, do: "m2, m3: `systemctl start k3s`"}
