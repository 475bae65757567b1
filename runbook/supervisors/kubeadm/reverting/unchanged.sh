# Prints each restarted pod's manifest that somebody has changed after this run.
#
# Arguments: the manifests directory, the run's directory. Read-only. Such a manifest is neither the former one nor the
# replaced one.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

for mark in "$2"/former/*.restarts; do
  f=${mark##*/}
  f=${f%.restarts}.yaml
  find_manifest "$1" "$f" "$2/replaced"
  file=$1/$manifest_name
  [ ! -e "$file" ] || cmp -s -- "$file" "$2/former/$f" || cmp -s -- "$file" "$2/replaced/$f" ||
    echo "$file was changed after this run"
done
