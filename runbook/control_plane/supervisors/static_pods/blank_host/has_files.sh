# Checks that the host has kubeadm's files.
#
# Further argument: the directory of issue_files.sh. Read-only.
: from blank_host.sh is_blank

work=$1
[ ! -e "$work/done" ] || exit 0
if [ -d "$work" ] || is_blank; then
  echo "the host lacks kubeadm's files"
  exit 1
fi
