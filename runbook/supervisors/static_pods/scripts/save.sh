# Arguments: manifest directory, saved copies, files. Of a symbolic link, saves the content, and the link itself as
# ``.FILE.link``.

set -eu
from=$1
saved=$2
shift 2
mkdir -p -m 700 -- "$saved"
for f in "$@"; do
  if [ -L "$from/$f" ]; then cp -aT -- "$from/$f" "$saved/.$f.link"; fi
  cp -aL -- "$from/$f" "$saved/.$f"
  sync -d -- "$saved/.$f"
  mv -T -- "$saved/.$f" "$saved/$f"
done
sync -d -- "$saved" "${saved%/*}"
