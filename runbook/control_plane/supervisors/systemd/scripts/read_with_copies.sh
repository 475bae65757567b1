# Prints the text of each unit's files, together with its saved copy.
#
# Arguments: saved copies, units. Read-only. Prints each unit's name, then the text of its files and the saved copy:
# ``=`` and the content in base64, or ``-`` if it is missing.
: from must.sh must
: from units.sh "${unit-}" look_at settings

saved=$1
shift
for name in "$@"; do
  look_at "$name"
  copy=-
  [ ! -e "$saved/$unit" ] || copy="=$(must head -c 1048576 -- "$saved/$unit" | must base64 -w 0)"
  printf '%s =%s %s\n' "$unit" "$(settings | must head -c 1048576 | must base64 -w 0)" "$copy"
done
