# Arguments: manifest directory, saved copies, where etcd.yaml was moved or "", files. Saves each manifest as it is now.
# One that this run has parked keeps its copy. ``.FILE.was`` marks those that a rollback puts back, and
# ``.FILE.fenced`` those whose place is behind a fence. A manifest directory that was renamed is created again.

set -eu
from=$1 saved=$2 elsewhere=$3
shift 3
mkdir -p -m 700 -- "$saved"
if [ -n "$elsewhere" ] && [ ! -e "$from" ]; then
  mkdir -p -m 755 -- "$from"
  sync -d -- "${from%/*}"
fi
for f in "$@"; do
  if [ -e "$saved/$f" ] && [ ! -e "$from/$f" ]; then continue; fi
  source=$(source_of "$from" "$f" "$elsewhere") || { echo "$from/$f is missing" >&2; exit 1; }
  if [ ! -e "$saved/$f" ] && [ -e "$from/$f" ]; then touch -- "$saved/.$f.was"; fi
  if [ "$source" = "$from/.$f.fenced" ]; then
    touch -- "$saved/.$f.fenced" "$saved/.$f.was"
    if [ -L "$source" ]; then cp -aT -- "$source" "$saved/.$f.link"; fi
  fi
  if [ -L "$from/$f" ]; then cp -aT -- "$from/$f" "$saved/.$f.link"; fi
  cp -aL -- "$source" "$saved/.$f"
  sync -d -- "$saved"
  commit_file "$saved/.$f" "$saved/$f"
done
sync -d -- "$saved" "${saved%/*}"
