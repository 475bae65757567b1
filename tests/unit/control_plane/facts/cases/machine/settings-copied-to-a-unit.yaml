recorded: settings-copied-to-a-unit.json
problems:
- {id: address-missing, evidence: listens on 10.0.1.11}
- {id: service-stopped}
- {id: no-leader}
follows: [certificate-names]
way: investigate
