# Prints each manifest that was changed or renamed since this run saved it.
#
# Arguments: manifest directory, saved copies, files. Read-only.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  [ -e "$saved/$f" ] || continue
  if [ ! -e "$from/$manifest_name" ]; then
    saved_name=$manifest_name
    find_manifest "$from" "$f" ""
    [ ! -e "$from/$manifest_name" ] ||
      echo "$from/$manifest_name was called $saved_name when this run saved it: give it that name again"
    continue
  fi
  cmp -- "$from/$manifest_name" "$saved/$f" > /dev/null || echo "$from/$manifest_name was changed since this run saved it ($saved/$f)"
done
