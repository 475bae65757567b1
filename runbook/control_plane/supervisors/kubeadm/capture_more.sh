# Prints further files and directory listings, for a bundle.
#
# Arguments: `true` if private keys may leave the host, then triples of `file`, the most bytes and a path, or of `list`,
# the most entries and a directory.
: from must.sh must
: from show.sh "${NEWLINE-}" say show

with_keys=$1
shift
parts() {
  while [ $# -gt 2 ]; do
    kind=$1
    most=$2
    path=$3
    if [ "$kind" = list ]; then
      say listed - '' "$path"
      [ ! -d "$path" ] || find -L "$path" -type f ! -path "*$NEWLINE*" 2> /dev/null | head -n "$most" |
        while IFS= read -r file; do say entry "$(stat -L -c %s -- "$file")" '' "$file"; done
    elif [ "$with_keys" != true ] && [ -f "$path" ] &&
      head -c "$most" -- "$path" | must grep -q '^-----BEGIN .*PRIVATE KEY'; then
      say file 600 "$(printf withheld | base64)" "$path"
    else
      show file "$most" "$path"
    fi
    shift 3
  done
}
whole=$(parts "$@")
printf '%s\n' "$whole"
