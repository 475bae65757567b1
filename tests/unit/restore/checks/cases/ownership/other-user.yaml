plan: {owner: "0:0"}
hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          "  securityContext:\n": "  securityContext:\n    runAsUser: 2379\n"
    answers:
      ownership.LOOK: {append: "planned 0\n"}
finds:
- host: m2
  severity: blocks
  saw: '2379'
  do: '2379:0'
