# Stops the pods that an edit of their manifests has replaced.
#
# Arguments: manifest directory, components.
#
# A kubelet that starts after the edit creates the new pod, but removes the old one only once it has reached an API
# server (``sourcesReady``). The old etcd keeps the ports and the database's lock, so that may be never. The proof of an
# edit is a second ready sandbox; crictl lists the newest first. It is waited for only if the manifest's file has
# changed since the newest sandbox was created.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
from=$1
shift
end=$(( $(cut -d. -f1 /proc/uptime) + 20 ))
sandboxes() {
  crictl pods "$@" --state ready --label io.kubernetes.pod.namespace=kube-system --label "component=$name" \
    --label tier=control-plane
}
older_than_manifest() {
  created=$(sandboxes -o json | grep -o '"createdAt": *"[0-9]*"' | head -n 1 | tr -dc 0-9)
  [ -n "$created" ] && [ "$(( created / 1000000000 ))" -lt "$(stat -L -c %Z -- "$from/$manifest_name")" ]
}
for name in "$@"; do
  find_manifest "$from" "$name.yaml" ""
  [ -e "$from/$manifest_name" ] || continue
  while older_than_manifest && [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ]; do sleep 0.5; done
  for old in $(sandboxes -q | tail -n +2); do
    echo "stopping the pod of $name from before the edit of its manifest" >&2
    for id in $(crictl ps -q --pod "$old"); do crictl stop --timeout 30 "$id" > /dev/null || :; done
    crictl stopp "$old" > /dev/null || :
  done
done
