# Saves a durable copy of each manifest in the run's directory.
#
# Arguments: manifest directory, saved copies, files. Of a symbolic link, saves the content, and the link itself as
# ``.FILE.link``. Among the copies, ``.FILE.fenced`` marks a manifest that a fence has hidden.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest
: from note_manifest_name.sh note_manifest_name

set -eu
from=$1
saved=$2
shift 2
mkdir -p -m 700 -- "$saved"
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  note_manifest_name "$saved" "$f"
  file=$from/$manifest_name
  if [ ! -e "$file" ] && [ -e "$from/.$manifest_name.fenced" ]; then
    file=$from/.$manifest_name.fenced
    touch -- "$saved/.$f.fenced"
  fi
  if [ -L "$file" ]; then cp -aT -- "$file" "$saved/.$f.link"; fi
  cp -aL -- "$file" "$saved/.$f"
  commit_file "$saved/.$f" "$saved/$f"
done
sync -d -- "$saved" "${saved%/*}"
