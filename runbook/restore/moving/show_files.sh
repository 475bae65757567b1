# Prints the addresses that this run has noted, and the files in which it may have to replace an address.
#
# Arguments: the directory with the noted addresses, that of the first versions, then files. Prints each note. Of each
# file that exists, it prints the text, the first version, the real path and the path, in base64. Read-only.

set -eu
notes=$1 kept=$2
shift 2
for note in "$notes"/*.txt; do
  [ ! -e "$note" ] || printf 'note %s\n' "$(cat -- "$note")"
done
word() { printf ' :'; base64 -w 0; }
for file in "$@"; do
  [ -s "$file" ] || continue
  real=$(readlink -f -- "$file")
  printf file
  word < "$real"
  if [ -e "$kept$real" ]; then word < "$kept$real"; else printf ' :'; fi
  printf '%s' "$real" | word
  printf '%s' "$file" | word
  echo
done
