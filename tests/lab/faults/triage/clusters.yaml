# Broken clusters. Each answer comes from its source; do not fit an answer to the program.
#
# `do` has lines of "ACTION HOST…": a function of damage.py, or a case of damage.sh. `also` are ways that must be open.
# `person` is what the test does where triage asks for something that is no command. `names` must be in the reason.
# `choice` is a way that the person takes after the recommended one, with the commands of the same triage.
# `meanwhile` happens between the two.
#
# The documents know only one restore, "a new cluster from the old data". Among its sources, the answer is the one that
# loses least: a member's data with its log, then a snapshot.
sources:
  temporary: https://etcd.io/docs/v3.5/op-guide/recovery/  # etcd recovers from temporary failures by itself
  leader: https://etcd.io/docs/v3.5/op-guide/failures/#leader-failure  # a new leader is elected; nothing committed is lost
  majority: https://etcd.io/docs/v3.5/op-guide/failures/#majority-failure  # restore only if no majority can come back
  partition: https://etcd.io/docs/v3.5/op-guide/failures/#network-partition  # the minority catches up afterwards
  replace: https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#replace-a-failed-machine  # remove, then add
  old-data: https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#restart-cluster-from-majority-failure
  restore: https://etcd.io/docs/v3.5/op-guide/recovery/#restoring-a-cluster
  corrupt: https://etcd.io/docs/v3.5/op-guide/data_corruption/#restoring-a-corrupted-member  # the member, then the alarm
  quota: https://etcd.io/docs/v3.5/op-guide/maintenance/#space-quota  # free space, defragment, disarm
  renewal: https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/#manual-certificate-renewal
  power-loss: https://github.com/etcd-io/etcd/issues/11949  # the database is older than the newest .snap file
  renamed: https://github.com/kubernetes/kubernetes/issues/88574  # `member` was moved away to end a crash loop
  burst: https://github.com/argoproj/argo-cd/issues/17440  # a controller deleted several namespaces at once
clusters:
  leader-killed-once: {do: [kill_leader], answer: nothing, source: leader}
  one-member-stopped: {do: [stop m2], answer: restart, source: temporary}
  all-members-stopped: {do: [stop m1 m2 m3], answer: restart, source: majority, also: [survivor]}
  manifest-moved-away: {nodes: 1, do: [move-manifest m1], answer: restart, source: temporary}
  one-host-unplugged: {do: [unplug m3], answer: restart, source: partition, also: [replace-member], person: [plug m3]}
  two-hosts-without-power: {do: [crash m1 m2], answer: restart, source: majority, also: [survivor], person: [boot m1 m2]}
  etcd-certificates-expired: {do: [expire_etcd m1 m2 m3, kill m1 m2 m3], answer: renew-certificates, source: renewal}
  api-client-certificate-expired: {nodes: 1, do: [expire_client m1, kill m1], answer: renew-certificates, source: renewal}
  quota-exceeded: {nodes: 1, small: true, do: [exceed_quota m1], answer: clear-alarm, source: quota}
  corrupt-alarm-for-one: {do: [corrupt_alarm m3], answer: replace-member, source: corrupt}
  one-disk-wiped: {do: [stop m2, wipe m2, start m2], answer: replace-member, source: replace}
  one-database-overwritten: {do: [stop m3, overwrite-database m3, start m3], answer: replace-member, source: replace}
  first-node-back-empty: {do: [stop m1, wipe m1, start_empty m1], answer: replace-member, source: replace}
  two-disks-wiped: {do: [stop m1 m2, wipe m1 m2, start m2, start_empty m1], snapshot: true, answer: survivor, source: old-data, also: [snapshot]}
  two-disks-overwritten-all-stopped: {do: [stop m1 m2 m3, overwrite m2 m3], answer: survivor, source: old-data}
  namespace-deleted: {do: [delete_namespace m1], answer: nothing, choice: point-in-time, source: restore}
  namespace-deleted-and-compacted: {nodes: 1, do: [delete_namespace m1, compact m1], snapshot: true, answer: nothing, choice: point-in-time, source: restore, also: [snapshot]}
  all-disks-wiped: {do: [stop m1 m2 m3, wipe m1 m2 m3, start m2 m3, start_empty m1], snapshot: true, answer: snapshot, source: restore}
  only-node-back-empty: {nodes: 1, do: [stop m1, wipe m1, start_empty m1], snapshot: true, answer: snapshot, source: restore}
  only-disk-overwritten: {nodes: 1, do: [stop m1, overwrite m1, start m1], snapshot: true, answer: snapshot, source: restore}
  database-older-than-its-snap-file: {nodes: 1, do: [lose_database_writes m1], answer: survivor, source: power-loss}
  log-removed: {nodes: 1, do: [settle m1, stop m1, remove-log m1], snapshot: true, answer: survivor, source: old-data, also: [snapshot]}
  database-overwritten-log-whole: {nodes: 1, do: [stop m1, overwrite-database m1, start m1], snapshot: true, answer: snapshot, era: kept, source: restore}
  member-directory-renamed: {nodes: 1, do: [stop m1, rename-member m1, start_empty m1], answer: survivor, names: member.bak, source: renamed}
  only-kubeadms-backup-left: {nodes: 1, do: [stop m1, upgrade-backup m1, wipe m1], answer: survivor, names: kubeadm-backup-etcd, source: old-data}
  namespace-undeleted: {nodes: 1, do: [delete_namespace m1], answer: nothing, choice: undelete, source: restore}
  two-namespaces-deleted-at-once: {nodes: 1, do: [delete_two_namespaces m1], answer: nothing, choice: point-in-time, names: payments, source: burst}
  kubeadm-config-deleted: {nodes: 1, do: [delete_config_maps m1], snapshot: true, answer: undelete, names: kubeadm-config, source: restore}
  namespace-deleted-and-quota-exceeded: {nodes: 1, do: [delete_namespace m1, space_alarm m1], answer: clear-alarm, meanwhile: [compact m1], choice: point-in-time, source: restore}
  namespace-deleted-and-stopped: {nodes: 1, do: [delete_namespace m1, stop m1], answer: restart, meanwhile: [compact m1], choice: point-in-time, source: temporary}
  namespace-deleted-and-two-disks-wiped: {do: [delete_namespace m1, stop m1 m2, wipe m1 m2], answer: survivor, choice: point-in-time, source: old-data}
  force-new-cluster-left: {do: [stop m1, force-new-cluster m1], answer: restart, source: temporary}
  leader-has-a-wrong-value: {do: [diverge m3], answer: replace-member, names: m3 has, source: corrupt}
  healthy-member-refused-by-a-wrong-one: {do: [snapshot_often m1, diverge m3, refused m1], answer: replace-member, names: m3 has, source: corrupt}
  all-back-empty-together: {do: [stop m1 m2 m3, wipe m1 m2 m3, list-all m1 m2 m3, start m2 m3, start_empty m1], snapshot: true, answer: snapshot, source: restore}
