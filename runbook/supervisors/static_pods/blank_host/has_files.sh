# Checks that the host has kubeadm's files.
#
# Further argument: the directory of issue_files.sh. Read-only.

[ ! -e "$1/done" ] || exit 0
if [ -d "$1" ] || is_blank; then
  echo "the host lacks kubeadm's files"
  exit 1
fi
