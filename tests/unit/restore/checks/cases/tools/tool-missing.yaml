hosts:
  m2:
    answers:
      tools.MISSING: |
        crictl
      crictl ps -a -o json: {code: 127, err: "crictl: not found"}
finds:
- host: m2
  severity: blocks
  saw: crictl
  do: [cri-tools, spec.tools.upload]
