# Restarts the pods that mount a changed file or a directory with one, and waits for those that were running.
#
# Arguments: the list of mounting_pods.py, a directory that has each changed file under its whole path, seconds.
#
# The containers are removed too, because after an exit the kubelet may wait five minutes. The ends of their logs stay.

set -eu
umask 077
list=$1 changed=$2 patience=$3
now() { cut -d. -f1 /proc/uptime; }
chosen=$(while read -r id state namespace pod name path; do
  if real=$(readlink -e -- "$path") && [ -e "$changed$real" ]; then echo "$id $state $namespace $pod $name"; fi
done < "$list" | sort -u)
[ -n "$chosen" ] || exit 0
printf '%s\n' "$chosen" | {
  while read -r id _; do
    {
      crictl logs --tail 200 "$id" > "$list.$id.log" 2>&1 || :
      crictl stop --timeout 30 "$id" || : # the kubelet may have removed it
      crictl rm "$id" || :
    } > /dev/null &
  done
  wait
}
end=$(( $(now) + patience ))
printf '%s\n' "$chosen" | while read -r id state namespace pod name; do
  [ "$state" = running ] || continue
  until newest=$(crictl ps -a -q --latest --label "io.kubernetes.pod.namespace=$namespace" \
    --label "io.kubernetes.pod.name=$pod" --label "io.kubernetes.container.name=$name") && [ "${newest:-$id}" != "$id" ]; do
    [ "$(now)" -lt "$end" ] || { echo "the kubelet has not started $pod again: see its log" >&2; exit 1; }
    sleep 0.5
  done
done
