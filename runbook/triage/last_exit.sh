# Argument: a component. Read-only. Prints how its newest exited container ended (crictl lists it first), a line
# ``----``, and the end of its log.

for id in $(crictl ps -a -q --state exited --label io.kubernetes.pod.namespace=kube-system \
  --label "io.kubernetes.container.name=$1"); do
  crictl inspect -o json "$id"
  echo ----
  crictl logs --tail 5000 "$id" 2>&1 | telling
  break
done
