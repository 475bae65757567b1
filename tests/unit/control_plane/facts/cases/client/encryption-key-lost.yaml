hosts:
  m2: {api: {ready: false, failed_checks: [informer-sync], secret_error: no matching prefix found}}
problems: [{id: secrets-undecryptable, host: m2, evidence: no matching prefix found}]
follows: [api-not-ready]
way: investigate
