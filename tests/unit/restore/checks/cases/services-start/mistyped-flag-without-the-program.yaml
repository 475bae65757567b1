hosts:
  m2:
    manifests:
      etcd.yaml:
        replace:
          '    - --name=': "    - --snapshot-cuont=10\n    - --name="
    answers:
      observe.SURROUNDINGS: ""
      observe.FLAGS_OF_IMAGE: ""
finds:
- host: m2
  severity: warns
  saw: snapshot-cuont
