# Prints each restarted pod's manifest that somebody has changed after this run.
#
# Arguments: the manifests directory, the run's directory. Read-only. Such a manifest is neither the former one nor the
# replaced one.
: from find_manifest.sh "${manifest_name-}" find_manifest

manifests=$1
run_dir=$2
for mark in "$run_dir"/former/*.restarts; do
  f=${mark##*/}
  f=${f%.restarts}.yaml
  find_manifest "$manifests" "$f" "$run_dir/replaced"
  file=$manifests/$manifest_name
  [ ! -e "$file" ] || cmp -s -- "$file" "$run_dir/former/$f" || cmp -s -- "$file" "$run_dir/replaced/$f" ||
    echo "$file was changed after this run"
done
