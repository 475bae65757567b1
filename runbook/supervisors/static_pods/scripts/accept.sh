# Arguments: manifest directory, saved copies, SHA-256 of the checked file, file. The former copy is kept next to it,
# with a number.

set -eu
from=$1
saved=$2
sha256=$3
f=$4
cp -aL -- "$from/$f" "$saved/.$f"
sum=$(openssl dgst -sha256 -r -- "$saved/.$f" 2>/dev/null || sha256sum -- "$saved/.$f")
if [ "$sum" != "$sha256 *$saved/.$f" ] && [ "$sum" != "$sha256  $saved/.$f" ]; then
  echo "$from/$f was changed again after it was checked" >&2
  exit 1
fi
number=1
while [ -e "$saved/$f.$number" ]; do number=$(( number + 1 )); done
ln -T -- "$saved/$f" "$saved/$f.$number"
sync -d -- "$saved"
if [ -L "$from/$f" ]; then cp -aT -- "$from/$f" "$saved/.$f.link"; fi
commit_file "$saved/.$f" "$saved/$f"
