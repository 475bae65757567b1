hosts:
  m2:
    manifests:
      etcd (copy).yaml:
        copy: etcd.yaml
finds:
- host: m2
  severity: blocks
  do: /etc/kubernetes/manifests/etcd (copy).yaml
