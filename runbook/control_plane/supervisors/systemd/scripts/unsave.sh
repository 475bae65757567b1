# Removes the saved copy of each unit that is not held stopped.
#
# Arguments: saved copies, units.

saved=$1
shift
for name in "$@"; do
  [ ! -e "$saved/.$name.held" ] || continue
  rm -rf -- "${saved:?}/.${name:?}" "$saved/.$name.files" "$saved/.$name.dependents" "${saved:?}/$name" || exit 1
done
