# Removes the saved copy of each manifest, but only if the manifest itself is in place.
#
# Arguments: manifest directory, saved copies, files.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
from=$1
saved=$2
shift 2
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  rm -f -- "$saved/.$f"
  if [ -e "$from/$manifest_name" ] || [ -e "$from/.$manifest_name.fenced" ]; then
    rm -f -- "$saved/$f" "$saved/.$f.link"
  fi
done
