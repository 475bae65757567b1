# Stops static pods by removing their manifests, and makes sure that the kubelet cannot start them again.
#
# Arguments: the texts of ``keep_logs.sh``, ``park.sh``, ``await_stopped.sh``, ``end_pods.sh`` and ``remove_exited.sh``,
# manifest directory, saved copies, time limit, optionally ``--and-dead-etcd``, then the components as ``await_stopped.sh``
# takes them.
#
# A pod is stopped once the kubelet cannot start it again. There are two proofs of that:
#
# 1. The kubelet has itself stopped a sandbox that was ready, so it knows that the manifest is gone.
# 2. The kubelet was restarted after the manifest's removal. This is needed if the first proof does not come, or cannot:
#    etcd or the API server has a manifest and no sandbox, or this script was killed half-way.
#
# A kubelet knows static pods only from its directory, and keeps them only in memory (pkg/kubelet/config/file.go). It
# never runs a mirror pod, or a pod that it merely finds in the runtime (HandlePodAdditions, syncLoopIteration). So a new
# kubelet cannot start these pods. ``try-restart`` is one job of systemd: a running kubelet is never left stopped, and a
# stopped one is not started. Other pods keep running. ``kubelet-refuses`` spares the next stop its wait: without an API
# server, the new kubelet deletes no pods.
#
# With ``--and-dead-etcd``, one restart also covers a member that has no last revision to read. It did not answer during
# the preparation (``living.json``), it does not listen (``no-etcd``), and no container of it runs. In a crash loop, the
# old kubelet may still start that member. It is then left running, with its marker, for the step that stops etcd.
#
# ``NAME.stopping.BOOT`` exists from before the removal until the proof. A reboot restarts the kubelet too, so the marker
# counts only during one boot. ``runs/migrations.py`` explains ``etcd-unseen`` and a time in ``kubelet-refuses``.
# shellcheck disable=SC2086 # the names of components are single words
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
umask 077
keep_logs=$1
park=$2
await_stopped=$3
end_pods=$4
remove_exited=$5
from=$6
saved=$7
limit=$8
shift 8
place=${saved%/*}
boot=$(cat -- /proc/sys/kernel/random/boot_id)
names=
ready=
restart=
is_etcd_down() {
  alive=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name=etcd) ||
    alive=unknown
  [ -z "$alive" ]
}
dead=
if [ "$1" = --and-dead-etcd ]; then
  shift
  if [ -e "$place/no-etcd" ] && [ ! -e "$place/living.json" ] && is_etcd_down; then
    dead=etcd
    restart=yes
  fi
fi
if [ -e "$place/etcd-unseen" ] || [ -s "$place/kubelet-refuses" ]; then restart=yes; fi
for word in "$@"; do
  name=${word%/*}
  names="$names $name"
  if [ -e "$place/$name.stopping.$boot" ]; then restart=yes; fi
  find_manifest "$from" "$name.yaml" "$saved"
  [ -e "$from/$manifest_name" ] || continue
  if [ -e "$place/kubelet-refuses" ]; then restart=yes; fi
  [ -z "$restart" ] || continue
  case $name in
    etcd | kube-apiserver)
      ready=$(crictl pods -q --state ready --label io.kubernetes.pod.namespace=kube-system \
        --label "component=$name" --label tier=control-plane) || ready=
      if [ -z "$ready" ]; then restart=yes; fi ;;
  esac
done
sh -c "$keep_logs" runbook "$place" $names $dead
parked=$(sh -c "$park" runbook "$from" "$saved" "$boot" $names $dead)
touched=
if [ -z "$restart" ]; then
  touched=$(sh -c "$await_stopped" runbook "$place" "$limit" "$parked" "$@") || restart=yes
fi
if [ -n "$restart" ]; then
  systemctl try-restart kubelet
  rm -f -- "$place/etcd-unseen" "$place/kubelet-refuses"
  touch -- "$place/kubelet-refuses" || :
  if [ -n "$dead" ] && is_etcd_down; then names="$names $dead"; fi
  sh -c "$end_pods" runbook "$place" "$limit" $names
else
  if [ -z "$parked" ]; then touched=$names; fi
  sh -c "$remove_exited" runbook $touched
fi
for name in $names; do
  for marker in "$place/$name".stopping.*; do
    if [ -e "$marker" ]; then rm -f -- "$marker"; fi
  done
done
