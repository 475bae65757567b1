# Arguments: manifest directory, saved copies, files. A saved copy is removed only if the manifest itself is in place.

set -eu
from=$1
saved=$2
shift 2
for f in "$@"; do
  rm -f -- "$saved/.$f"
  if [ -e "$from/$f" ] || [ -e "$from/.$f.fenced" ]; then
    rm -f -- "$saved/$f" "$saved/.$f.link"
  fi
done
