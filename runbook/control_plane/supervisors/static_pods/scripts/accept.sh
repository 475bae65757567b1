# Replaces the saved copy of a manifest with the changed file that is in place, and keeps the former copy.
#
# Arguments: manifest directory, saved copies, SHA-256 of the checked file, file. The former copy is kept next to it,
# with a number.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
from=$1
saved=$2
sha256=$3
f=$4
find_manifest "$from" "$f" "$saved"
cp -aL -- "$from/$manifest_name" "$saved/.$f"
sum=$(openssl dgst -sha256 -r -- "$saved/.$f" 2>/dev/null || sha256sum -- "$saved/.$f")
if [ "$sum" != "$sha256 *$saved/.$f" ] && [ "$sum" != "$sha256  $saved/.$f" ]; then
  echo "$from/$manifest_name was changed again after it was checked" >&2
  exit 1
fi
number=1
while [ -e "$saved/$f.$number" ]; do number=$(( number + 1 )); done
ln -T -- "$saved/$f" "$saved/$f.$number"
sync -d -- "$saved"
if [ -L "$from/$manifest_name" ]; then cp -aT -- "$from/$manifest_name" "$saved/.$f.link"; fi
commit_file "$saved/.$f" "$saved/$f"
