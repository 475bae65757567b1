recorded: config-missing-in-a-long-line.json
problems:
- {id: kubelet-config, evidence: no such file}
way: investigate
