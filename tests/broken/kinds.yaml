# The kinds of faults. None says which way out is right: the judge asks etcd.
#
# do       actions of tests/faults/triage/damage.py, each on all chosen hosts before the next one
# hosts    one, or some: then one host, a minority, a majority and all hosts are about equally likely
# stage    live faults need a working cluster and come first; then those on a host; then power and cables
# touches  two faults that touch the same thing get different hosts
# stays    with `maybe`, the kubelet is left stopped in one of three cases
# ruins    what is gone afterwards; a seed that ruins every database has a backup
# nodes    the fewest members
# hands    the physical work that ends the fault; `late`, only when triage offers nothing else
# person   only a person can correct it, so these are rare
# weight   1 without it
quota-exceeded: {stage: live, do: [exceed_quota], touches: [manifest, alarm], source: "https://etcd.io/docs/v3.5/op-guide/maintenance/#space-quota"}
space-alarm: {stage: live, do: [space_alarm], touches: [alarm], source: "https://github.com/etcd-io/etcd/issues/7944"}
corrupt-alarm: {stage: live, do: [corrupt_alarm], nodes: 3, touches: [alarm, data], ruins: database, source: "https://etcd.io/docs/v3.5/op-guide/data_corruption/"}
wrong-value: {stage: live, do: [diverge], nodes: 3, touches: [data], ruins: database, source: "https://etcd.io/docs/v3.5/op-guide/data_corruption/"}
namespace-deleted: {stage: live, do: [delete_namespace], touches: [objects], source: "https://github.com/argoproj/argo-cd/issues/17440"}
config-maps-deleted: {stage: live, do: [delete_config_maps], touches: [objects], weight: 0.5, source: "https://etcd.io/docs/v3.5/op-guide/recovery/"}
member-removed: {stage: live, do: [remove_member], nodes: 2, touches: [members, data], ruins: database, source: "https://github.com/etcd-io/etcd/issues/1488"}
leader-removed-and-a-member-killed: {stage: live, do: [remove_leader_and_die], nodes: 2, touches: [members, data], ruins: database, weight: 0.5, source: "https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#remove-a-member"}
member-added-again-over-old-data: {stage: live, do: [add_again], nodes: 3, touches: [members, data], ruins: database, source: "https://github.com/openshift/machine-config-operator/issues/1512"}
voter-never-started: {stage: live, do: [add_voter], touches: [members], source: "https://github.com/kubernetes/kubeadm/issues/2275"}
learner-never-started: {stage: live, do: [add_learner], touches: [members], source: "https://github.com/kubernetes/kubeadm/issues/3269"}
learner-never-promoted: {stage: live, do: [stay_learner], nodes: 2, touches: [members, data, manifest], ruins: database, source: "https://github.com/kubernetes/kubeadm/issues/2997"}
disk-set-back: {stage: live, do: [set_back], nodes: 3, touches: [data], source: "https://github.com/etcd-io/etcd/issues/13509"}
database-older-than-its-snap-file: {stage: live, do: [lose_database_writes], touches: [data, manifest], ruins: database, source: "https://github.com/etcd-io/etcd/issues/11949"}

etcd-killed: {do: [kill], hosts: some, weight: 0.5, source: "https://etcd.io/docs/v3.5/op-guide/failures/"}
kubelet-stopped: {do: [stop-kubelet], hosts: some, weight: 0.5, source: "https://etcd.io/docs/v3.5/op-guide/failures/"}
member-stopped: {do: [stop], hosts: some, source: "https://etcd.io/docs/v3.5/op-guide/failures/#majority-failure"}
manifest-moved-away: {do: [move-manifest], hosts: some, touches: [manifest], source: "https://github.com/openshift/machine-config-operator/issues/1512"}
force-new-cluster-left: {do: [stop, force-new-cluster], touches: [manifest], source: "https://etcd.io/docs/v3.5/op-guide/recovery/"}
disk-wiped: {do: [stop, wipe], hosts: some, stays: maybe, touches: [data], ruins: database, weight: 2, source: "https://github.com/supergiant/control/issues/926"}
disk-wiped-after-an-upgrade: {do: [stop, list-itself, wipe], hosts: some, stays: maybe, touches: [data, manifest], ruins: database, source: "https://github.com/kubernetes/kubernetes/issues/88574"}
member-directory-renamed: {do: [stop, rename-member], hosts: some, stays: maybe, touches: [data], source: "https://github.com/kubernetes/kubernetes/issues/88574"}
only-kubeadms-backup-left: {do: [stop, upgrade-backup, wipe], hosts: some, stays: maybe, touches: [data], source: "https://github.com/kubernetes/kubernetes/issues/88574"}
database-overwritten: {do: [stop, overwrite-database], hosts: some, stays: maybe, touches: [data], ruins: database, source: "https://github.com/kubernetes-retired/kubernetes-anywhere/issues/522"}
database-cut-short: {do: [stop, cut-database], hosts: some, stays: maybe, touches: [data], ruins: database, source: "https://github.com/etcd-io/etcd/issues/11949"}
database-removed: {do: [stop, remove-database], hosts: some, stays: maybe, touches: [data], ruins: database, source: "https://github.com/kubernetes/kubernetes/issues/88574"}
log-removed: {do: [stop, remove-log], hosts: some, stays: maybe, touches: [data], source: "https://github.com/etcd-io/etcd/issues/3065"}
log-with-a-wrong-checksum: {do: [stop, flip-log], hosts: some, stays: maybe, touches: [data], source: "https://github.com/etcd-io/etcd/issues/11220"}
log-ends-in-zeros: {do: [stop, zero-log-end], hosts: some, stays: maybe, touches: [data], source: "https://github.com/etcd-io/etcd/issues/11488"}
kubeadm-reset: {do: [stop, reset], nodes: 2, touches: [data, manifest, certificates], ruins: database, source: "https://github.com/kubernetes/kubernetes/issues/81071"}
etcd-certificates-expired: {do: [expire_etcd, kill], hosts: some, touches: [certificates], source: "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/"}
client-certificate-expired: {do: [expire_client, kill], hosts: some, touches: [certificates], source: "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/"}
kubelet-certificate-expired: {do: [expire_kubelet, stop-kubelet], hosts: some, touches: [certificates], source: "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/"}
flag-misspelt: {do: [stop, wrong-flag, start], touches: [manifest], person: true, weight: 0.1, source: "https://etcd.io/docs/v3.5/op-guide/configuration/"}
key-lost: {do: [remove-key, kill], touches: [certificates], weight: 0.1, source: "https://kubernetes.io/docs/setup/best-practices/certificates/"}

disk-full: {stage: physical, do: [stop, fill-disk], hosts: some, touches: [power], hands: free-disk, source: "https://github.com/etcd-io/etcd/issues/945"}
power-cut: {stage: physical, do: [crash], hosts: some, touches: [power], hands: boot, source: "https://etcd.io/docs/v3.5/op-guide/failures/#majority-failure"}
cable-pulled: {stage: physical, do: [unplug], hosts: some, touches: [power], hands: plug, source: "https://etcd.io/docs/v3.5/op-guide/failures/#network-partition"}
host-gone-for-good: {stage: physical, do: [stop, reset, crash], hosts: some, nodes: 2, touches: [power, data, manifest, certificates], ruins: database, hands: boot, late: true, source: "https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#replace-a-failed-machine"}
