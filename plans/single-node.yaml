# Restores etcd on a cluster with one control plane. All other keys have kubeadm's defaults;
# plans/ha.yaml shows them.
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: edge-1
spec:
  snapshot:
    from: etcd-snapshot.db      # next to this file, on your machine
  nodes:
    - name: cp1                 # the node's name, as kubectl get nodes shows it
      host: cp1.internal
      peerURLs: ["https://192.0.2.10:2380"]
