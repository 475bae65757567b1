hosts:
  m2: {api: {ready: false, failed_checks: [informer-sync], secret_error: unable to transform key, lacks_keys_flag: true}}
problems: [{id: secrets-undecryptable, host: m2, evidence: --encryption-provider-config}]
follows: [api-not-ready]
way: investigate
