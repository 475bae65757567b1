# Removes the given components' manifests from the kubelet's directory, but only if the saved copy of each is identical.
#
# Arguments: manifest directory, saved copies, boot ID or "", components. Prints the components that had one.
# ``stop.sh`` explains the markers of a boot.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
umask 077
from=$1
saved=$2
place=${saved%/*}
run=${place##*/}
boot=$3
shift 3
parked=
for name in "$@"; do
  find_manifest "$from" "$name.yaml" "$saved"
  if [ -e "$from/$manifest_name" ]; then
    cmp -- "$from/$manifest_name" "$saved/$name.yaml" > /dev/null || {
      echo "$from/$manifest_name was changed since this run saved it ($saved/$name.yaml)" >&2
      exit 1
    }
    parked="$parked $name"
  fi
done
if [ -n "$boot" ]; then
  for name in $parked; do touch -- "$place/$name.stopping.$boot" || :; done
fi
for name in "$@"; do
  find_manifest "$from" "$name.yaml" "$saved"
  rm -f -- "$from/$manifest_name" "$from/.$name.yaml.$run"
done
sync -d -- "$from"
echo "$parked"
