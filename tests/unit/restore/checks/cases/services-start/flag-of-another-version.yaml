hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --feature-gates=InitialCorruptCheck=true\n    - --name="
    answers:
      observe.SURROUNDINGS: ""
      observe.FLAGS_OF_IMAGE: "refused\nflag provided but not defined: -feature-gates\n"
finds:
- host: m2
  severity: blocks
  saw: feature-gates
