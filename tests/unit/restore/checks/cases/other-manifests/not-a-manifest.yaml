hosts:
  m2:
    manifests:
      notes.txt: hello
finds:
- host: m2
  severity: warns
  saw: notes.txt
