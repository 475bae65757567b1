# Prints further files and directory listings, for a bundle.
#
# Arguments: `true` if private keys may leave the host, then triples of `file`, the most bytes and a path, or of `list`,
# the most entries and a directory.
# shellcheck disable=SC2154 # show.sh sets NEWLINE

with_keys=$1
shift
parts() {
  while [ $# -gt 2 ]; do
    if [ "$1" = list ]; then
      say listed - '' "$3"
      [ ! -d "$3" ] || find -L "$3" -type f ! -path "*$NEWLINE*" 2> /dev/null | head -n "$2" |
        while IFS= read -r file; do say entry "$(stat -L -c %s -- "$file")" '' "$file"; done
    elif [ "$with_keys" != true ] && [ -f "$3" ] && head -c "$2" -- "$3" | must grep -q '^-----BEGIN .*PRIVATE KEY'; then
      say file 600 "$(printf withheld | base64)" "$3"
    else
      show file "$2" "$3"
    fi
    shift 3
  done
}
whole=$(parts "$@")
printf '%s\n' "$whole"
