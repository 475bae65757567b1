# Fences static pods, by copying their manifests to hidden names that the kubelet ignores.
#
# Arguments: manifest directory, the run's directory for what it fences, the list of the holders of a virtual IP, files.
# The hidden name is ``.FILE.fenced``, and ``stop.sh`` then removes the manifests. A holder's manifest is removed at
# once. ``stop.sh`` looks for a copy under kubeadm's name, and ``lift.sh`` under the file's own.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest
: from note_manifest_name.sh note_manifest_name

set -eu
from=$1 ours=$2 holders=$3
shift 3
keep() {
  kept_name=$1
  copy_name=$2
  cp -aL -- "$from/$kept_name" "$ours/$copy_name"
  sync -d -- "$ours/$copy_name" "$ours" "${ours%/*}"
}
hide() {
  hidden_name=$1
  keep "$hidden_name" "$hidden_name"
  rm -f -- "$from/.$hidden_name.part"
  cp -aT -- "$from/$hidden_name" "$from/.$hidden_name.part"
  commit_file "$from/.$hidden_name.part" "$from/.$hidden_name.fenced"
}
mkdir -p -m 700 -- "$ours"
for f in "$@"; do
  find_manifest "$from" "$f" "$ours"
  [ -f "$from/$manifest_name" ] || continue
  note_manifest_name "$ours" "$f"
  if [ "$manifest_name" != "$f" ]; then keep "$manifest_name" "$f"; fi
  hide "$manifest_name"
done
for path in "$from"/*; do
  if [ -f "$path" ] && grep -qsxF -e "${path##*/}" -- "$holders"; then
    hide "${path##*/}"
    rm -f -- "$path"
  fi
done
sync -d -- "$from"
