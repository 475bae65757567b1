# Hides each parked manifest in the kubelet's directory, where it outlasts the run, so that a later repair can add the
# node again.
#
# Arguments: manifest directory, saved copies. The kubelet ignores dot-files.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
manifests=$1
copies=$2
for saved in "$copies"/*.yaml; do
  f=${saved##*/}
  find_manifest "$manifests" "$f" "$copies"
  if [ ! -e "$saved" ] || [ -e "$manifests/$manifest_name" ] || [ -e "$manifests/.$manifest_name.fenced" ]; then
    continue
  fi
  cp -p -- "$saved" "$manifests/.$f.part"
  commit_file "$manifests/.$f.part" "$manifests/.$manifest_name.removed"
  rm -f -- "$copies/.$f.was"
  sync -d -- "$copies"
done
