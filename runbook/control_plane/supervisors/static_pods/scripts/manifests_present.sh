# Checks that each manifest is in place, and is identical to its saved copy if there still is one.
#
# Arguments: manifest directory, saved copies, files. Read-only. After a rollback most saved copies are gone: then it is
# enough that the file exists.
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
  [ -e "$saved/$f" ] || continue
  cmp -s -- "$file" "$saved/$f" || {
    echo "$file was changed since this run saved it ($saved/$f)"
    exit 1
  }
done
