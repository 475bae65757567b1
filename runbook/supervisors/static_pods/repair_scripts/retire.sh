# Arguments: manifest directory, saved copies. Hides each parked manifest in the kubelet's directory, where it outlasts
# the run, so that a later repair can add the node again. The kubelet ignores dot-files.

set -eu
for saved in "$2"/*.yaml; do
  f=${saved##*/}
  if [ ! -e "$saved" ] || [ -e "$1/$f" ] || [ -e "$1/.$f.fenced" ]; then continue; fi
  cp -p -- "$saved" "$1/.$f.part"
  commit_file "$1/.$f.part" "$1/.$f.removed"
  rm -f -- "$2/.$f.was"
  sync -d -- "$2"
done
