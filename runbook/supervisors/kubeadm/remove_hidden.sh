# Removes the hidden manifests that this run has put there, so that no repair takes them for those of a removed member.
#
# Arguments: the directory of issue_files.sh, the kubelet's directory.

set -eu
[ -e "$1/created" ] || exit 0
while IFS= read -r file; do
  case $file in "$2"/.*.removed) rm -f -- "$file" ;; esac
done < "$1/created"
sync -d -- "$2"
