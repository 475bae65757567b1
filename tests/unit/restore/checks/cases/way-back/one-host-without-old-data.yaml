hosts:
  m2:
    answers:
      way_back.FAULT: there is no database
finds: []
