# Saves a copy of each manifest as it is now, wherever the host has it.
#
# Arguments: manifest directory, saved copies, where etcd.yaml was moved or "", files. A manifest that this run has
# parked keeps its copy. ``.FILE.was`` marks those that a rollback puts back, and ``.FILE.fenced`` those whose place is
# behind a fence. A manifest directory that was renamed is created again.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest
: from note_manifest_name.sh note_manifest_name
: from repair_sources.sh source_of

set -eu
from=$1 saved=$2 elsewhere=$3
shift 3
mkdir -p -m 700 -- "$saved"
if [ -n "$elsewhere" ] && [ ! -e "$from" ]; then
  mkdir -p -m 755 -- "$from"
  sync -d -- "${from%/*}"
fi
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  note_manifest_name "$saved" "$f"
  if [ -e "$saved/$f" ] && [ ! -e "$from/$manifest_name" ]; then continue; fi
  source=$(source_of "$from" "$f" "$elsewhere") || { echo "$from/$manifest_name is missing" >&2; exit 1; }
  if [ ! -e "$saved/$f" ] && [ -e "$from/$manifest_name" ]; then touch -- "$saved/.$f.was"; fi
  if [ "$source" = "$from/.$manifest_name.fenced" ]; then
    touch -- "$saved/.$f.fenced" "$saved/.$f.was"
    if [ -L "$source" ]; then cp -aT -- "$source" "$saved/.$f.link"; fi
  fi
  if [ -L "$from/$manifest_name" ]; then cp -aT -- "$from/$manifest_name" "$saved/.$f.link"; fi
  cp -aL -- "$source" "$saved/.$f"
  sync -d -- "$saved"
  commit_file "$saved/.$f" "$saved/$f"
done
sync -d -- "$saved" "${saved%/*}"
