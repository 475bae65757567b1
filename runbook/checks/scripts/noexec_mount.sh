# Argument: a directory, which need not exist yet. Prints the mount point of its file system if that has noexec.

p=$1
while [ ! -e "$p" ]; do p=${p%/*}; [ -n "$p" ] || p=/; done
# Of several mounts on one directory, the last one counts.
mounts=$(findmnt -n -l -o VFS-OPTIONS,TARGET -T "$p") || exit
printf '%s\n' "$mounts" | must tail -n 1 | while read -r options target; do
  case ,$options, in *,noexec,*) printf '%s\n' "$target" ;; esac
done
