# Verifies the SHA-256 of the file that receive_file.sh has written, and gives the file its final name.
#
# Arguments: directory, name, nonce of the receiving script, SHA-256, and "" unless a file may be overwritten. Unlike a
# rename, a link never replaces an existing file. Exit code 4: name taken.

cd -- "$1" || exit 3
part=.$2.$3.part
seen=$({ openssl dgst -sha256 -r 2>/dev/null || sha256sum; } <"$part" | cut -c 1-64)
[ "$seen" = "$4" ] || { echo "the received file has the SHA-256 $seen instead of $4" >&2; rm -f -- "$part"; exit 1; }
if [ -n "$5" ]; then
  mv -f -- "$part" "$2" || exit 1
else
  ln -- "$part" "$2" 2>/dev/null || { [ -e "$2" ] && code=4 || code=1; rm -f -- "$part"; exit "$code"; }
  rm -f -- "$part"
fi
sync -d . 2>/dev/null || sync
