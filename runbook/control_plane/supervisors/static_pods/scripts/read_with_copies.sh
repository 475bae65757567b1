# Prints each manifest that is in place, together with its saved copy.
#
# Arguments: manifest directory, saved copies, files. Read-only. Prints each file's name, then the file in place and the
# saved copy: ``=`` and the content in base64, or ``-`` if it is missing. The name of the file in place comes last.
: from find_manifest.sh "${manifest_name-}" find_manifest
: from must.sh must

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  printf '%s' "$f"
  for file in "$from/$manifest_name" "$saved/$f"; do
    if [ -e "$file" ]; then
      printf ' =%s' "$(must head -c 1048576 -- "$file" | must base64 -w 0)"
    else
      printf ' -'
    fi
  done
  printf ' %s\n' "$manifest_name"
done
