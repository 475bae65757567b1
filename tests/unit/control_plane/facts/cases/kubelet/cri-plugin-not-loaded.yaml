recorded: runtime-without-cri.json
hosts:
  m1: {kubelet: {plugin_errors: ['failed to load plugin: failed to find snapshotter "zfs"']}}
problems: [{id: runtime-without-cri}]
verdict: [zfs]
