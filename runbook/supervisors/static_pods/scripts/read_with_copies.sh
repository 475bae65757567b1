# Arguments: manifest directory, saved copies, files. Read-only. Prints each file's name, then the file in place and the
# saved copy: ``=`` and the content in base64, or ``-`` if it is missing.

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  printf '%s' "$f"
  for place in "$from" "$saved"; do
    if [ -e "$place/$f" ]; then
      printf ' =%s' "$(must head -c 1048576 -- "$place/$f" | must base64 -w 0)"
    else
      printf ' -'
    fi
  done
  printf '\n'
done
