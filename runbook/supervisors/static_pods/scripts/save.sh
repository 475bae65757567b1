# Arguments: manifest directory, saved copies, files. Of a symbolic link, saves the content, and the link itself as
# ``.FILE.link``. Among the copies, ``.FILE.fenced`` marks a manifest that a fence has hidden.

set -eu
from=$1
saved=$2
shift 2
mkdir -p -m 700 -- "$saved"
for f in "$@"; do
  file=$from/$f
  if [ ! -e "$file" ] && [ -e "$from/.$f.fenced" ]; then
    file=$from/.$f.fenced
    touch -- "$saved/.$f.fenced"
  fi
  if [ -L "$file" ]; then cp -aT -- "$file" "$saved/.$f.link"; fi
  cp -aL -- "$file" "$saved/.$f"
  commit_file "$saved/.$f" "$saved/$f"
done
sync -d -- "$saved" "${saved%/*}"
