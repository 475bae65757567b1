# Arguments: manifest directory, saved copies, files. Read-only.

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  [ -e "$from/$f" ] || { echo "$from/$f is missing"; exit 1; }
  [ -e "$saved/$f" ] || { echo "the saved copy $saved/$f is missing"; exit 1; }
  cmp -- "$from/$f" "$saved/$f" > /dev/null || {
    echo "$from/$f was changed since this run saved it ($saved/$f)"
    exit 1
  }
done
