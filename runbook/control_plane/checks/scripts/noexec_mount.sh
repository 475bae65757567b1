# Prints the mount point of a directory's file system if that is mounted with noexec.
#
# Argument: a directory, which need not exist yet.
: from must.sh must

p=$1
while [ ! -e "$p" ]; do p=${p%/*}; [ -n "$p" ] || p=/; done
# Of several mounts on one directory, the last one counts.
mounts=$(findmnt -n -l -o VFS-OPTIONS,TARGET -T "$p") || exit
printf '%s\n' "$mounts" | must tail -n 1 | while read -r options target; do
  case ,$options, in *,noexec,*) printf '%s\n' "$target" ;; esac
done
