# Removes the exited containers of the given components, so that the kubelet starts them again without delay.
#
# After a crash loop, the kubelet would wait up to five minutes after the last exit before it starts a container of the
# same manifest again.

set -eu
for name in "$@"; do
  for id in $(crictl ps -a -q --state exited --label io.kubernetes.pod.namespace=kube-system \
    --label "io.kubernetes.container.name=$name"); do
    crictl rm "$id" > /dev/null || :
  done
done
