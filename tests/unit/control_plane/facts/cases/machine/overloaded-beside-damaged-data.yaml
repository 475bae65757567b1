overloads: {m2: [&timeout the command timed out after 25 s]}
hosts:
  m2:
    member: {status: null, said: *timeout}
members:
  m2: {serves: false, answers: false, data: damaged}
problems: [{id: host-overloaded}, {id: data-damaged}]
