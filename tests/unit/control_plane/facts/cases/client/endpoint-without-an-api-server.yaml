control_planes: 1
hosts:
  m1: {api: {ready: false, said: EOF}, routes: {direct: {admin: {error: EOF}}}, nodes: null, requests: null}
problems: [{id: api-not-ready}]
not_checked: [endpoint, requests]
way: investigate
