hosts:
  m1:
    requests:
      attempts:
        Pod: {error: 'Error from server (Forbidden): pods "x" is forbidden: Post "https://scanner.invalid": no such host'}
problems: [{id: admission-fails, severity: fault}]
way: investigate
verdict: [scanner.invalid]
