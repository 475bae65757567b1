# Hides each parked manifest in the kubelet's directory, where it outlasts the run, so that a later repair can add the
# node again.
#
# Arguments: manifest directory, saved copies. The kubelet ignores dot-files.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

set -eu
for saved in "$2"/*.yaml; do
  f=${saved##*/}
  find_manifest "$1" "$f" "$2"
  if [ ! -e "$saved" ] || [ -e "$1/$manifest_name" ] || [ -e "$1/.$manifest_name.fenced" ]; then continue; fi
  cp -p -- "$saved" "$1/.$f.part"
  commit_file "$1/.$f.part" "$1/.$manifest_name.removed"
  rm -f -- "$2/.$f.was"
  sync -d -- "$2"
done
