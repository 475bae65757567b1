hosts:
  m1:
    answers:
      lost.LIST:
        replace:
          page: |-
            pods 99 99 shop/web
            page
finds:
- host: plan
  severity: warns
