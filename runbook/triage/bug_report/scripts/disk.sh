# Prints the host's free space and inodes, and the files in etcd's directories.
#
# Arguments: etcd's directories, or "".
: from say.sh say

for dir in "$@"; do
  [ -n "$dir" ] || continue
  say ls -la -- "$dir"
  for sub in "$dir"/member "$dir"/member/snap "$dir"/member/wal; do
    [ -d "$sub" ] && say ls -la -- "$sub"
  done
done
# A dead network file system makes them hang.
say df -h
say df -i
