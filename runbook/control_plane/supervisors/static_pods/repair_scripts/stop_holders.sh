# Stops the containers of the static pods that hold a virtual IP.
#
# Argument: the list of the containers that hold a virtual IP. The UID of a static pod has no dashes. A kubelet that has
# started without an API server deletes no pod. They get time to give the address up.
: from must.sh must

holders=$1
while read -r name; do
  for id in $(crictl ps -q --label "io.kubernetes.container.name=$name"); do
    crictl inspect -o json "$id" | must grep -Eq '^ *"io.kubernetes.pod.uid": *"[0-9a-f]+-' ||
      crictl stop --timeout 10 "$id" > /dev/null || :
  done < /dev/null
done < "$holders"
