# Arguments: manifest directory, saved copies, files. Read-only. After a rollback most saved copies are gone: then it is
# enough that the file exists.

set -u
from=$1
saved=$2
shift 2
for f in "$@"; do
  file=$from/$f
  [ -e "$file" ] || file=$from/.$f.fenced
  [ -e "$file" ] || { echo "$from/$f is missing"; exit 1; }
  [ -e "$saved/$f" ] || continue
  cmp -- "$file" "$saved/$f" > /dev/null || {
    echo "$file was changed since this run saved it ($saved/$f)"
    exit 1
  }
done
