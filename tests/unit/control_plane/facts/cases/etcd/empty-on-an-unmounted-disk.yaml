control_planes: 1
members:
  m1:
    data: empty-cluster
    serves: false
    unexamined: {id: data-disk-unmounted, says: a disk is not mounted, remedy: or give it up, command: mount, does: mounts it}
problems:
- {id: data-disk-unmounted, remedy: mounts it}
follows: [empty-cluster, no-quorum]
way: investigate
