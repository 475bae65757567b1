hosts:
  all:
    answers:
      crictl ps -a -o json:
        json: {containers/5/state: CONTAINER_EXITED}
finds:
- host: plan
  severity: warns
  saw: m1, m2, m3
