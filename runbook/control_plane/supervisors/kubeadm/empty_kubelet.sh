# Stops the kubelet of a new machine, and removes its pods and all that it has created in its directory.
#
# Argument: the file of note_kubelet.sh. Nothing is removed while a volume is mounted there: its data is not this run's.
# shellcheck disable=SC2086 # the IDs are single words
: from must.sh must

set -eu
noted_names=$1
[ -e "$noted_names" ] || exit 0
systemctl stop kubelet
running=$(crictl ps -q)
[ -z "$running" ] || crictl stop --timeout 2 $running > /dev/null || :
for id in $(must crictl pods -q); do
  # Without its API server, a network plugin may refuse to release the pod's address.
  { crictl stopp "$id" && crictl rmp "$id"; } > /dev/null || echo "the runtime keeps the pod $id" >&2
done
running=$(crictl ps -q)
[ -z "$running" ] || { echo "these containers still run:" $running >&2; exit 1; }
top=$(readlink -f /var/lib/kubelet)
mounted() { must cut -d ' ' -f 2 /proc/self/mounts | must sed 's|$|/|' | must grep -F -- "$1" | must sort -r; }
for entry in "$top"/* "$top"/.[!.]*; do
  if [ ! -e "$entry" ] || must grep -qxF -- "${entry##*/}" "$noted_names"; then continue; fi
  mounted "$entry/" | while IFS= read -r point; do umount -- "$point" || :; done
  [ -z "$(mounted "$entry/")" ] || { echo "unmount these first:" "$(mounted "$entry/")" >&2; exit 1; }
  rm -rf --one-file-system -- "$entry"
done
rm -f -- "$noted_names"
