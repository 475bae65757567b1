hosts:
  m1:
    answers:
      lost.LIST:
        replace:
          page: |-
            pods 99 99
            page
finds:
- host: plan
  severity: warns
