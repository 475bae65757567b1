# Only m1's API server answers, and it shows a new cluster. The real data is on m3.
hosts:
  m1: {nodes: {nodes: {w1: {pressures: [DiskPressure]}, m3: null}}}
members:
  m1: {data: empty-cluster, serves: false}
problems: [{id: empty-cluster, host: m1}]
absent: [node-missing, node-pressure]
not_checked: [requests]
