hosts:
  m2:
    kubelet:
      complaints:
      - {line: NetworkPluginNotReady, service: '', ago: 3}
problems: []
way: nothing
