# Prints the logs of one component's containers, and the logs that runs have saved of it.
#
# Arguments: container, seconds to list containers, bytes of each log but the newest, workspace, run or "" for all. The
# newest container comes first, the logs that runs saved come last.
# shellcheck disable=SC2086 # without a run, * matches all of them
: from must.sh must
: from say.sh by_age say
: for bug_report/questions.py "${worst-}"

name=$1 list=$2 earlier=$3 workspace=$4 run=$5
lines=20000
printf '\n$ crictl ps -a -q --name ^%s$\n' "$name"
ids=$(timeout -k 1 "$list" crictl ps -a -q --name "^$name\$" 2>&1)
code=$?
printf '%s\n' "$ids"
ids=$(printf '%s\n' "$ids" | must grep -E '^[0-9a-f]{12,64}$')
if [ "$code" -ne 0 ]; then
  printf '[exit code %s]\n' "$code"
  worst=$code
elif [ -z "$ids" ]; then
  echo "this host has no container $name, neither running nor exited"
fi
n=0
for id in $ids; do
  n=$((n + 1))
  [ "$n" -le 4 ] || { printf '\n[older containers are left out]\n'; break; }
  say crictl logs --tail "$lines" "$id"
  cap=$earlier
done
# Without the runtime, and where its containers were removed: what the kubelet keeps on the disk.
[ -n "$ids" ] || for file in $(by_age /var/log/pods/kube-system_"$name"-*/"$name"/*.log | must head -n 3); do
  say tail -c "$((cap + 1))" -- "$file"
  cap=$earlier
done
# The kubelet deletes the log of a pod that is stopped; a run keeps the end of it.
for file in $(by_age "$workspace"/${run:-*}/logs/"$name".*.log | must head -n 4); do
  cap=$earlier
  say tail -c "$((cap + 1))" -- "$file"
done
