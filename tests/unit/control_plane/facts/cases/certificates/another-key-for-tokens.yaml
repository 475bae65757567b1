hosts:
  all: {certificates: {files: {sa: {public_keys: [old], own_key: old, key_fits: true}}}}
  m2: {certificates: {files: {sa: {public_keys: [new], own_key: new}}}}
problems: [{id: service-account-key-differs, host: m2, severity: fault, evidence: sa.key}]
way: investigate
