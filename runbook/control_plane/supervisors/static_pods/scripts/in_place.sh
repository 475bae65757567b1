# Checks that each manifest is in place, and is identical to its saved copy.
#
# Arguments: manifest directory, saved copies, files. Read-only. On a fenced host, a manifest's place is behind the fence.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  file=$from/$manifest_name
  [ -e "$file" ] || file=$from/.$manifest_name.fenced
  [ -e "$file" ] || { echo "$from/$manifest_name is missing"; exit 1; }
  [ -e "$saved/$f" ] || { echo "the saved copy $saved/$f is missing"; exit 1; }
  cmp -s -- "$file" "$saved/$f" || {
    echo "$file was changed since this run saved it ($saved/$f)"
    exit 1
  }
done
