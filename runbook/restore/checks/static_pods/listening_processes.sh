# Prints which processes listen on the given ports, and the containers or units that they may belong to.
#
# Arguments: ports joined by |, then names of containers or units. Prints the sockets that listen on these ports, with
# their processes; the running containers and the units, with their processes; and for each listening process its ID,
# its ancestors and its control groups.
#
# crictl is slow to start. It is not asked if nothing listens, nor for the process of a container whose ID is in a
# listener's control group.
# shellcheck disable=SC1007  # sets line to an empty string
: from must.sh must

set -u
export LC_ALL=C
ports=$1
shift
sockets=$(ss -Hltnp) || { echo "ss failed" >&2; exit 3; }
sockets=$(printf '%s\n' "$sockets" | must grep -E ":($ports) ")
[ -n "$sockets" ] || exit 0
printf '%s\n' "$sockets" | must sed -n 's/^./listen &/p'
set_parent() {
  child=$1
  parent=
  while read -r field value; do
    [ "$field" != PPid: ] || { parent=$value; break; }
  done 2> /dev/null < "/proc/$child/status"
}
processes=$(
  for pid in $(printf '%s\n' "$sockets" | must grep -o 'pid=[0-9]*' | must sed 's/pid=//' | must sort -un); do
    line= p=$pid
    while [ -n "$p" ] && [ "$p" -gt 1 ] 2> /dev/null; do
      line="$line,$p"
      set_parent "$p"
      p=$parent
    done
    printf 'process %s %s %s\n' "$pid" "$line" "$(tr '\n' ' ' < "/proc/$pid/cgroup" 2> /dev/null)"
  done
)
for name in "$@"; do
  case $name in *.service)
    printf 'container %s /%s %s\n' "$name" "$name" "$(systemctl show -p MainPID -- "$name" | cut -d = -f 2)"
    continue ;;
  esac
  ids=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system \
    --label "io.kubernetes.container.name=$name") || { echo "runtime failed"; exit 0; }
  for id in $ids; do
    case $processes in */*"$id"*) printf 'container %s %s\n' "$name" "$id" && continue ;; esac
    printf 'container %s %s %s\n' "$name" "$id" \
      "$(crictl inspect -o go-template --template '{{.info.pid}}' "$id" 2> /dev/null | head -n 1)"
  done
done
[ -z "$processes" ] || printf '%s\n' "$processes"
