hosts:
  m2:
    answers:
      tools.WHERE: ""
      etcdutl snapshot restore --help: {code: 127, err: "etcdutl was found neither on this host nor in the image"}
finds:
- host: m2
  severity: blocks
  saw: etcdctl, etcdutl
  do: releases/download/v3.5.
