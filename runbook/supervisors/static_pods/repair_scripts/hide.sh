# Fences static pods, by copying their manifests to hidden names that the kubelet ignores.
#
# Arguments: manifest directory, the run's directory for what it fences, the list of the holders of a virtual IP, files.
# The hidden name is ``.FILE.fenced``, and ``stop.sh`` then removes the manifests. A holder's manifest is removed at
# once. ``stop.sh`` looks for a copy under kubeadm's name, and ``lift.sh`` under the file's own.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

set -eu
from=$1 ours=$2 holders=$3
shift 3
keep() {
  cp -aL -- "$from/$1" "$ours/$2"
  sync -d -- "$ours/$2" "$ours" "${ours%/*}"
}
hide() {
  keep "$1" "$1"
  rm -f -- "$from/.$1.part"
  cp -aT -- "$from/$1" "$from/.$1.part"
  commit_file "$from/.$1.part" "$from/.$1.fenced"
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
