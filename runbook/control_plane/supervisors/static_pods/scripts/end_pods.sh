# Ends the given static pods through the container runtime, after the kubelet was restarted without their manifests.
#
# Arguments: run's directory, time limit in seconds, components whose manifests are gone.
#
# The runtime may still work on the old kubelet's last request. Only a container that exists can be started, so all
# are removed, in whatever state, until a listing shows none. It answers when it has done the work, so the second
# listing needs no pause.
#
# etcd gets its grace period, or a short one if it hangs (``etcd-silent``). With ``no-etcd``, the others get none: they
# serve nobody, and hold no lease.
#
# Each crictl takes a busy host a while, so a component is asked for only if a listing has its name anywhere, or fails.
# It gives up at the first ID that fails, so each is then tried alone.
# shellcheck disable=SC2086 # IDs are single words

set -eu
place=$1
limit=$2
shift 2
echo "the kubelet did not stop these, so the container runtime does:" "$@" >&2
begun=$(cut -d. -f1 /proc/uptime)
late=0
is_first=yes
while :; do
  left=
  silent=
  to_kill=
  to_stop=
  to_remove=
  listed=$(crictl ps -a -o json --label io.kubernetes.pod.namespace=kube-system &&
    crictl pods -o json --state ready --label io.kubernetes.pod.namespace=kube-system) || listed=
  for name in "$@"; do
    case $listed in '' | *"\"$name\""*) ;; *) continue ;; esac
    if [ -n "$silent" ]; then
      left="$left $name"
      continue
    fi
    containers=$(crictl ps -a -q --label io.kubernetes.pod.namespace=kube-system \
      --label "io.kubernetes.container.name=$name") || silent=yes
    sandboxes=$(crictl pods -q --state ready --label io.kubernetes.pod.namespace=kube-system \
      --label "component=$name" --label tier=control-plane) || silent=yes
    if [ -n "$containers$sandboxes$silent" ]; then left="$left $name"; fi
    if [ -n "$silent" ]; then continue; fi
    grace=1
    if [ -e "$place/no-etcd" ]; then grace=0; fi
    if [ "$name" = kube-apiserver ] && [ -e "$place/api-unready" ]; then grace=0; fi
    if [ "$name" = etcd ]; then grace=30; fi
    if [ "$name" = etcd ] && [ -e "$place/etcd-silent" ]; then grace=3; fi
    if [ -n "$containers" ]; then
      to_remove="$to_remove $containers"
      if [ "$grace" = 0 ]; then
        to_kill="$to_kill $containers"
      else
        crictl stop --timeout "$grace" $containers > /dev/null || {
          for id in $containers; do crictl stop --timeout "$grace" "$id" > /dev/null || :; done
        }
      fi
    fi
    if [ -n "$sandboxes" ]; then to_stop="$to_stop $sandboxes"; fi
  done
  if [ -n "$to_kill" ]; then
    crictl stop --timeout 0 $to_kill > /dev/null || {
      for id in $to_kill; do crictl stop --timeout 0 "$id" > /dev/null || :; done
    }
  fi
  if [ -n "$to_stop" ]; then
    crictl stopp $to_stop > /dev/null || {
      for id in $to_stop; do crictl stopp "$id" > /dev/null || :; done
    }
  fi
  if [ -n "$to_remove" ]; then crictl rm $to_remove > /dev/null || :; fi
  if [ -z "$left" ]; then exit 0; fi
  now=$(cut -d. -f1 /proc/uptime)
  if [ "$(( now - begun ))" -ge "$limit" ]; then late=$(( late + 1 )); fi
  if [ "$late" -gt 2 ]; then
    if [ -n "$silent" ]; then
      echo "crictl does not answer, so these may still run:$left" >&2
    else
      echo "the container runtime could not stop these:$left" >&2
    fi
    exit 1
  fi
  if [ -z "$is_first" ]; then sleep 0.2; fi
  is_first=
done
