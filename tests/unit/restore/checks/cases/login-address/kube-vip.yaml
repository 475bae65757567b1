plan: {nodes: {host: 10.0.1.100}}
hosts:
  m2:
    manifests:
      vip.yaml: |
        apiVersion: v1
        kind: Pod
        metadata: {name: kube-vip}
        spec: {containers: [{name: kube-vip, image: kube-vip, env: [{name: address, value: 10.0.1.100}]}]}
finds:
- host: m2
  severity: blocks
  saw: [10.0.1.100, kube-vip]
  do: ['spec.nodes[1].host', 10.0.1.11]
also: [other-manifests]
