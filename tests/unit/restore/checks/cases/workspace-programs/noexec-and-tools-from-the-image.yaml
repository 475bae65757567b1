hosts:
  m2:
    answers:
      workspace.NOEXEC: /var
      tools.WHERE: {replace: {etcdutl host: etcdutl image}}
finds:
- host: m2
  severity: blocks
  saw: [noexec, etcdutl]
  do: [spec.paths.workspace, exec /var]
also: [way-back]
