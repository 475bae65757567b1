# Argument: a component. Read-only. Prints how its newest exited container ended (crictl lists it first), a line
# ``----``, and the end of its log without routine entries and without the frames of Go's stack traces.

for id in $(crictl ps -a -q --state exited --label io.kubernetes.pod.namespace=kube-system \
  --label "io.kubernetes.container.name=$1"); do
  crictl inspect -o json "$id"
  echo ----
  crictl logs --tail 5000 "$id" 2>&1 |
    grep -a -v -E '"level":"(info|debug)"|^I[0-9]{4} |^[[:space:]]|^$|^goroutine |^created by |^[^ {]*\(.*\)$' |
    tail -n 100 | cut -c 1-4000 | tail -c 65536
  break
done
