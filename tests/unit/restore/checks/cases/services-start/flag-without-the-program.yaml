hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --feature-gates=InitialCorruptCheck=true\n    - --name="
    answers:
      observe.SURROUNDINGS: ""
      observe.FLAGS_OF_IMAGE: ""
finds:
- host: m2
  severity: warns
  saw: feature-gates
