# Prints each process of the control plane that runs outside the containers that the runtime lists.
#
# Arguments: a directory of manifests, etcd's data directory, components. Read-only. Each line is `NAME PID`.
#
# A host may have other programs of the same name. Our etcd has our database open. The others are in the host's network,
# and their manifest has their port and credentials. A controller's address is often edited, so only the API server's counts.
# If the manifest cannot be parsed, the process counts as ours.
# shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
: from find_manifest.sh "${manifest_name-}" find_manifest
: from in_yaml.sh in_yaml
: from must.sh must

set -u
manifests=$1 data=$2
shift 2
is_ours() {
  if [ "$name" = etcd ]; then
    for open in "$process"/fd/*; do [ ! "$open" -ef "$data/member/snap/db" ] || return 0; done
    return 1
  fi
  find_manifest "$manifests" "$name.yaml" ""
  [ "$process/ns/net" -ef /proc/self/ns/net ] && [ -f "$manifests/$manifest_name" ] || return 1
  telling='kubeconfig|config|tls-cert-file|secure-port'
  [ "$name" != kube-apiserver ] || telling="$telling|bind-address"
  flags=$(grep -zsE "^--($telling)=" "$process/cmdline" | must tr '\0' '\n')
  [ -n "$flags" ] || return 1
  words=$(in_yaml "$manifests/$manifest_name" '{{range .spec.containers}}{{.command}} {{.args}} {{end}}') || return 0
  for flag in $flags; do case $words in *"$flag"[!A-Za-z0-9]*) ;; *) return 1 ;; esac; done
}
# Only proof counts: each container names its first process, and this one descends from none, nor shares its cgroup.
is_outside() {
  for id in $listed; do
    ! grep -qsF -- "$id" "$process/cgroup" || return 1
    first=$(crictl inspect --output go-template --template '{{.info.pid}}' "$id" 2> /dev/null) || return 1
    case $first in '' | 0 | *[!0-9]*) return 1 ;; esac
    pid=${process##*/}
    while [ "${pid:-0}" != 0 ]; do
      [ "$pid" != "$first" ] || return 1
      pid=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$pid/status" 2> /dev/null) || return 1
    done
  done
}
for process in /proc/[0-9]*; do
  { read -r name < "$process/comm"; } 2> /dev/null || continue
  [ "$name" != kube-controller ] || name=kube-controller-manager
  case " $* " in *" $name "*) ;; *) continue ;; esac
  listed=$(must crictl ps -q --label io.kubernetes.pod.namespace=kube-system --label "io.kubernetes.container.name=$name")
  if is_outside && is_ours && [ -e "$process/exe" ]; then echo "$name ${process##*/}"; fi
done
