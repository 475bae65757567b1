hosts:
  m2:
    manifests:
      kube-apiserver.yaml:
        replace:
          '    - --etcd-servers': "    - --etcd-prefix=/k8s\n    - --etcd-servers"
finds:
- host: m2
  severity: warns
  saw: /k8s
