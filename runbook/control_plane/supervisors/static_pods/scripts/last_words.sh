# Prints how a component's newest container ended, and the end of its log.
#
# Arguments: component, directory of saved logs. Read-only. Prints how the newest exited container ended (crictl lists
# it first), and the end of its log; then the end of the log that was saved when this run last stopped the component.
# shellcheck disable=SC2012 # find cannot sort by time, and the names are runbook's own

set -u
component=$1
logs=$2
for id in $(crictl ps -a -q --state exited --label io.kubernetes.pod.namespace=kube-system \
  --label "io.kubernetes.container.name=$component"); do
  crictl inspect -o json "$id"
  echo ----
  crictl logs --tail 500 "$id" 2>&1 | tail -c 65536
  break
done
kept=$(ls -1t -- "$logs/$component".*.log 2>/dev/null | head -n 1)
if [ -n "$kept" ]; then
  printf '\n---- kept\n'
  tail -c 65536 -- "$kept"
fi
