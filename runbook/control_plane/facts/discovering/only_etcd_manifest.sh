# Defines `only_etcd_manifest DIRECTORY`, which prints the path of etcd's manifest there, whatever its name.
#
# It prints nothing for a name like etcd.yaml.bak, or if there are several: an old copy may have outdated settings.
# Read-only. It follows find_manifest.sh.
: from find_manifest.sh is_pod_of

only_etcd_manifest() (
  searched_directory=$1
  manifest=
  for candidate in "$searched_directory"/*.yaml "$searched_directory"/*.yml "$searched_directory"/*.json \
    "$searched_directory"/*.manifest; do
    [ -f "$candidate" ] || continue
    is_pod_of etcd "$candidate" || continue
    [ -z "$manifest" ] || exit 0
    manifest=$candidate
  done
  printf '%s' "$manifest"
)
