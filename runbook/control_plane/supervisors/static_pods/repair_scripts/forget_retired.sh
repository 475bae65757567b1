# Removes the hidden manifests that retire.sh or issue_files.sh has left.
#
# Arguments: manifest directory, files.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
from=$1
shift
for f in "$@"; do
  find_manifest "$from" "$f" ""
  rm -f -- "$from/.$f.removed" "$from/.$manifest_name.removed"
done
sync -d -- "$from"
