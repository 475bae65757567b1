# Arguments: saved copies, units. The copy of a unit that is held stays.

saved=$1
shift
for name in "$@"; do
  [ -e "$saved/.$name.held" ] || rm -rf -- "$saved/.$name" "$saved/.$name.files" "${saved:?}/$name" || exit 1
done
