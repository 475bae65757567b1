plan: {nodes: {host: 10.0.1.100}}
hosts:
  m2:
    answers:
      survey.MACHINE: {append: "address 10.0.1.100\n"}
    manifests:
      vip.yaml: |
        apiVersion: v1
        kind: Pod
        metadata: {name: kube-vip}
        spec: {containers: [{name: kube-vip, image: kube-vip, env: [{name: config_file, value: /vip.yaml}]}]}
finds:
- host: m2
  severity: warns
  saw: [10.0.1.100, kube-vip]
  do: ['spec.nodes[1].host']
also: [other-manifests]
