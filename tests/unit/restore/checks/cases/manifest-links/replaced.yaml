hosts:
  m2:
    answers:
      manifest_links.REPLACED: etcd.yaml//srv/manifests/etcd.yaml
finds:
- host: m2
  severity: warns
  saw: [/etc/kubernetes/manifests/etcd.yaml, /srv/manifests/etcd.yaml]
  do: ln -sf -- /srv/manifests/etcd.yaml /etc/kubernetes/manifests/etcd.yaml
