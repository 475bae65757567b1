# Removes the hidden manifests that this run has put there, so that no repair takes them for those of a removed member.
#
# Arguments: the directory of issue_files.sh, the kubelet's directory.

set -eu
work=$1
manifests=$2
[ -e "$work/created" ] || exit 0
while IFS= read -r file; do
  case $file in "$manifests"/.*.removed) rm -f -- "$file" ;; esac
done < "$work/created"
sync -d -- "$manifests"
