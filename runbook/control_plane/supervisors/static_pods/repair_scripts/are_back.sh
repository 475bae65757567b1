# Checks that each manifest that was in place before this run is in place again.
#
# Arguments: manifest directory, saved copies, components. Read-only.
: from find_manifest.sh "${manifest_name-}" find_manifest

from=$1 saved=$2
shift 2
for name in "$@"; do
  find_manifest "$from" "$name.yaml" "$saved"
  [ ! -e "$saved/.$name.yaml.was" ] || [ -e "$from/$manifest_name" ] || [ -e "$from/.$manifest_name.fenced" ] ||
    { echo "$from/$manifest_name is missing"; exit 1; }
done
