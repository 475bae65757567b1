# The kinds of faults. None says which way out is right: the judge asks etcd.
#
# do       actions of tests/lab/faults/triage/damage.py, each on all chosen hosts before the next one
# hosts    one, or some: then one host, a minority, a majority and all hosts are about equally likely;
#          joined is one host but the first, which would start an empty cluster
# api      the hosts are those of the API servers
# not_in   layouts that lack the part, or whose documented limits leave the repair to a person
# stage    live faults need a working cluster and come first; then those on a host; then power and cables
# touches  two faults that touch the same thing get different hosts
# stays    with `maybe`, the kubelet is left stopped in one of three cases
# ruins    what is gone afterwards; a seed that ruins every database has a backup
# nodes    the fewest members
# hands    the work that ends the fault; `late`, only when triage offers nothing else
# named_as the hands correct a mistake only where triage reports a fault with one of these IDs
# from_seed  lower seeds never draw it, and so keep their incidents
# weight   1 without it
quota-exceeded: {stage: live, do: [exceed_quota], touches: [manifest, alarm], source: "https://etcd.io/docs/v3.5/op-guide/maintenance/#space-quota"}
space-alarm: {stage: live, do: [space_alarm], touches: [alarm], source: "https://github.com/etcd-io/etcd/issues/7944"}
corrupt-alarm: {stage: live, do: [corrupt_alarm], nodes: 3, touches: [alarm, data], ruins: database, source: "https://etcd.io/docs/v3.5/op-guide/data_corruption/"}
wrong-value: {stage: live, do: [diverge], nodes: 3, touches: [data], ruins: database, source: "https://etcd.io/docs/v3.5/op-guide/data_corruption/"}
namespace-deleted: {stage: live, do: [delete_namespace], touches: [objects], source: "https://github.com/argoproj/argo-cd/issues/17440"}
config-maps-deleted: {stage: live, do: [delete_config_maps], touches: [objects], weight: 0.5, not_in: [all-units], source: "https://etcd.io/docs/v3.5/op-guide/recovery/"}
member-removed: {stage: live, do: [remove_member], nodes: 2, touches: [members, data], ruins: database, source: "https://github.com/etcd-io/etcd/issues/1488"}
leader-removed-and-a-member-killed: {stage: live, do: [remove_leader_and_die], nodes: 2, touches: [members, data], ruins: database, weight: 0.5, source: "https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#remove-a-member"}
member-added-again-over-old-data: {stage: live, do: [add_again], nodes: 3, touches: [members, data], ruins: database, source: "https://github.com/openshift/machine-config-operator/issues/1512"}
voter-never-started: {stage: live, do: [add_voter], touches: [members], source: "https://github.com/kubernetes/kubeadm/issues/2275"}
learner-never-started: {stage: live, do: [add_learner], touches: [members], source: "https://github.com/kubernetes/kubeadm/issues/3269"}
learner-never-promoted: {stage: live, do: [stay_learner], nodes: 2, touches: [members, data, manifest], ruins: database, source: "https://github.com/kubernetes/kubeadm/issues/2997"}
disk-set-back: {stage: live, do: [set_back], nodes: 3, touches: [data], source: "https://github.com/etcd-io/etcd/issues/13509"}
database-older-than-its-snap-file: {stage: live, do: [lose_database_writes], touches: [data, manifest], ruins: database, source: "https://github.com/etcd-io/etcd/issues/11949"}

etcd-killed: {do: [kill], hosts: some, weight: 0.5, source: "https://etcd.io/docs/v3.5/op-guide/failures/"}
kubelet-stopped: {do: [stop-kubelet], hosts: some, weight: 0.5, not_in: [all-units], source: "https://etcd.io/docs/v3.5/op-guide/failures/"}
member-stopped: {do: [stop], hosts: some, source: "https://etcd.io/docs/v3.5/op-guide/failures/#majority-failure"}
manifest-moved-away: {do: [move-manifest], hosts: some, touches: [manifest], not_in: [etcd-unit, all-units], source: "https://github.com/openshift/machine-config-operator/issues/1512"}
force-new-cluster-left: {do: [stop, force-new-cluster], touches: [manifest], source: "https://etcd.io/docs/v3.5/op-guide/recovery/"}
disk-wiped: {do: [stop, wipe], hosts: some, stays: maybe, touches: [data], ruins: database, weight: 2, source: "https://github.com/supergiant/control/issues/926"}
disk-wiped-after-an-upgrade: {do: [stop, list-itself, wipe], hosts: some, stays: maybe, touches: [data, manifest], ruins: database, not_in: [external, etcd-unit, all-units], source: "https://github.com/kubernetes/kubernetes/issues/88574"}
member-directory-renamed: {do: [stop, rename-member], hosts: some, stays: maybe, touches: [data], source: "https://github.com/kubernetes/kubernetes/issues/88574"}
only-kubeadms-backup-left: {do: [stop, upgrade-backup, wipe], hosts: some, stays: maybe, touches: [data], not_in: [external, etcd-unit, all-units], source: "https://github.com/kubernetes/kubernetes/issues/88574"}
database-overwritten: {do: [stop, overwrite-database], hosts: some, stays: maybe, touches: [data], ruins: database, source: "https://github.com/kubernetes-retired/kubernetes-anywhere/issues/522"}
database-cut-short: {do: [stop, cut-database], hosts: some, stays: maybe, touches: [data], ruins: database, source: "https://github.com/etcd-io/etcd/issues/11949"}
database-removed: {do: [stop, remove-database], hosts: some, stays: maybe, touches: [data], ruins: database, source: "https://github.com/kubernetes/kubernetes/issues/88574"}
log-removed: {do: [stop, remove-log], hosts: some, stays: maybe, touches: [data], source: "https://github.com/etcd-io/etcd/issues/3065"}
log-with-a-wrong-checksum: {do: [stop, flip-log], hosts: some, stays: maybe, touches: [data], source: "https://github.com/etcd-io/etcd/issues/11220"}
log-ends-in-zeros: {do: [stop, zero-log-end], hosts: some, stays: maybe, touches: [data], source: "https://github.com/etcd-io/etcd/issues/11488"}
kubeadm-reset: {do: [stop, reset], nodes: 2, touches: [data, manifest, certificates], ruins: database, not_in: [external, etcd-unit, all-units], source: "https://github.com/kubernetes/kubernetes/issues/81071"}
etcd-certificates-expired: {do: [expire_etcd, kill], hosts: some, touches: [certificates], not_in: [all-units], source: "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/"}
client-certificate-expired: {do: [expire_client, kill], hosts: some, touches: [certificates], not_in: [external, all-units], source: "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/"}
kubelet-certificate-expired: {do: [expire_kubelet, stop-kubelet], hosts: some, touches: [certificates], api: true, not_in: [all-units], source: "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-certs/"}
flag-misspelt: {do: [stop, wrong-flag, start], touches: [manifest], hands: right-flag, named_as: [flag-invalid], weight: 0.1, source: "https://etcd.io/docs/v3.5/op-guide/configuration/"}
key-lost: {do: [remove-key, kill], touches: [certificates], weight: 0.1, not_in: [all-units], source: "https://kubernetes.io/docs/setup/best-practices/certificates/"}

disk-full: {stage: physical, do: [stop, fill-disk], hosts: some, touches: [power], hands: free-disk, source: "https://github.com/etcd-io/etcd/issues/945"}
power-cut: {stage: physical, do: [crash], hosts: some, touches: [power], hands: boot, source: "https://etcd.io/docs/v3.5/op-guide/failures/#majority-failure"}
cable-pulled: {stage: physical, do: [unplug], hosts: some, touches: [power], hands: plug, source: "https://etcd.io/docs/v3.5/op-guide/failures/#network-partition"}
host-gone-for-good: {stage: physical, do: [stop, reset, crash], hosts: some, nodes: 2, touches: [power, data, manifest, certificates], ruins: database, hands: boot, late: true, not_in: [external, etcd-unit, all-units], source: "https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#replace-a-failed-machine"}

# A tutorial that was half followed.
manifests-left-parked: {do: [park-manifests], hosts: some, api: true, touches: [manifest], hands: unpark-manifests, named_as: [manifest-missing], not_in: [all-units], from_seed: 301, source: "https://kubernetes.io/docs/tasks/administer-cluster/configure-upgrade-etcd/#restoring-an-etcd-cluster"}
api-server-left-stopped: {do: [stop-api], hosts: some, api: true, from_seed: 301, source: "https://kubernetes.io/docs/tasks/administer-cluster/configure-upgrade-etcd/#restoring-an-etcd-cluster"}
restored-on-one-member: {do: [stop, restore-alone], nodes: 3, stays: maybe, touches: [data], ruins: database, from_seed: 301, source: "https://kubernetes.io/docs/tasks/administer-cluster/configure-upgrade-etcd/#restoring-an-etcd-cluster"}
data-directory-changed-without-a-restore: {do: [stop, new-directory, start], hosts: joined, nodes: 2, touches: [data, manifest], hands: former-directory, named_as: [data-directory-changed, data-on-no-volume], from_seed: 301, source: "https://kubernetes.io/docs/tasks/administer-cluster/configure-upgrade-etcd/#restoring-an-etcd-cluster"}
api-server-sent-to-another-port: {do: [wrong-etcd-port], hosts: some, api: true, touches: [manifest], hands: right-etcd-port, named_as: [etcd-unreachable, api-cannot-reach-etcd, etcd-port-wrong], from_seed: 301, source: "https://github.com/kubernetes/kubernetes/issues/93161"}

# Copied files. A copy from another host is live, because its source must still be whole.
faulty-copy-beside-the-manifest: {do: [stop, manifest-copy, start], touches: [manifest], hands: remove-manifest-copy, named_as: [manifest-copy], not_in: [etcd-unit, all-units], from_seed: 301, source: "https://kubernetes.io/docs/tasks/configure-pod-container/static-pod/"}
settings-of-another-host: {stage: live, do: [stop, copy_settings, start], nodes: 2, touches: [manifest], hands: own-files, named_as: [address-missing], from_seed: 301, source: "https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/high-availability/#manual-certs"}
certificates-of-another-host: {stage: live, do: [copy_certificates, kill], nodes: 2, touches: [certificates], hands: own-files, named_as: [certificate-names], from_seed: 301, source: "https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/high-availability/#manual-certs"}
certificate-copied-without-its-key: {stage: live, do: [copy_one_certificate, kill], nodes: 2, touches: [certificates], hands: own-files, named_as: [key-mismatch], from_seed: 301, source: "https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/high-availability/#manual-certs"}
data-of-another-member: {stage: live, do: [stop, wipe, copy_data], nodes: 3, stays: maybe, touches: [data], ruins: database, from_seed: 301, source: "https://etcd.io/docs/v3.5/op-guide/runtime-configuration/#replace-a-failed-machine"}
