# Argument: a pattern for the holders of a virtual IP. Stops their static pods, whose UID has no dashes: a kubelet that
# has started without an API server deletes no pod. They get time to give the address up.

for id in $(crictl ps -q --name "$1"); do
  crictl inspect -o json "$id" | grep -Eq '^ *"io.kubernetes.pod.uid": *"[0-9a-f]+-' ||
    crictl stop --timeout 10 "$id" > /dev/null || :
done
