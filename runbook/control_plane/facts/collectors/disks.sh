# Prints the free space and the state of the disk that holds each of the given directories.
#
# Arguments: pairs of a use and a directory, of which the nearest existing parent counts. Read-only. Prints a line for
# each pair, with tabs between: device number, block size, blocks, free blocks, inodes, free inodes, `ro` or `rw`, the
# error of a listing, the mount point, the device, and the store of the kubelet's runtime if that counts in place of containerd's.
#
# After an error, ext4 may refuse writes although it is mounted read-write. The pods' directories are too large to list.
# shellcheck disable=SC2016 # the fields are awk's
: from must.sh must no_answer
: from runtime_store.sh store_of

export LC_ALL=C
while [ $# -gt 1 ]; do
  use=$1
  directory=$2
  value=$directory
  [ "$use $directory" != "pods /var/lib/containerd" ] || store_of "${KUBELET_RUNTIME-}"
  there=$value mode=rw deep=R
  while [ ! -e "$there" ]; do there=${there%/*}; [ -n "$there" ] || there=/; done
  if [ "$value" = "$directory" ]; then instead=; else instead=$value; fi
  mount=$(findmnt -n -r -o TARGET,SOURCE,OPTIONS -T "$there" ||
    must awk -v at="$(must stat -L -c %m -- "$there")" '$2 == at { print $2, $1, $4 }' /proc/self/mounts)
  mount=${mount##*[[:cntrl:]]}
  point=${mount%% *} options=${mount##* } device=${mount#* } device=${device% *}
  case ,$options, in *,emergency_ro,* | *,shutdown,*) mode=ro ;; esac
  [ -w "$there" ] || mode=ro
  [ "$use" != pods ] || deep=
  case $(ls "-l$deep" -- "$value/" 2>&1 > /dev/null || [ $? -le 2 ] || no_answer ls) in
    *"Input/output error"*) error="Input/output error" ;;
    *"Structure needs cleaning"*) error="Structure needs cleaning" ;;
    *) error= ;;
  esac
  printf '%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$(stat -L -c %d -- "$there")" \
    "$(stat -f --printf '%S\t%b\t%a\t%c\t%d' -- "$there" || printf '\t\t\t\t')" "$mode" "$error" "${point:-$there}" "$device" "$instead"
  shift 2
done 2> /dev/null
