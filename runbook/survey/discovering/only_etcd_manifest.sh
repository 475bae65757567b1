# Defines `only_etcd_manifest DIRECTORY`, which prints the path of etcd's manifest there, whatever its name.
#
# It prints nothing for a name like etcd.yaml.bak, or if there are several: an old copy may have outdated settings.
# Read-only. It follows find_manifest.sh.

only_etcd_manifest() (
  manifest=
  for candidate in "$1"/*.yaml "$1"/*.yml "$1"/*.json "$1"/*.manifest; do
    [ -f "$candidate" ] || continue
    is_pod_of etcd "$candidate" || continue
    [ -z "$manifest" ] || exit 0
    manifest=$candidate
  done
  printf '%s' "$manifest"
)
