# Arguments: manifest directory, saved copies, files. Read-only.

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  [ -e "$from/$f" ] || continue
  [ -e "$saved/$f" ] || continue
  cmp -- "$from/$f" "$saved/$f" > /dev/null || echo "$from/$f was changed since this run saved it ($saved/$f)"
done
