hosts:
  m2:
    answers:
      crictl ps -a -o json:
        json: {containers/5/state: CONTAINER_EXITED}
finds:
- host: plan
  severity: warns
  saw: m2
