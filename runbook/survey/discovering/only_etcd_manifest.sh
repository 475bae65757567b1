# Defines `only_etcd_manifest DIRECTORY`, which prints the path of etcd's manifest there, whatever its name. It prints
# nothing for a name like etcd.yaml.bak, or if there are several: an old copy may have outdated settings. Read-only.
# shellcheck disable=SC2154 # find_manifest.sh sets `print_pod_program`

only_etcd_manifest() (
  manifest=
  for candidate in "$1"/*.yaml "$1"/*.yml "$1"/*.json "$1"/*.manifest; do
    [ -f "$candidate" ] || continue
    pod_program=$(sed -nE "$print_pod_program" -- "$candidate" 2> /dev/null) || continue
    [ "$pod_program" = etcd ] || continue
    [ -z "$manifest" ] || exit 0
    manifest=$candidate
  done
  printf '%s' "$manifest"
)
