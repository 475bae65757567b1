# Verifies the SHA-256 of the file that receive_file.sh has written, and gives the file its final name.
#
# Arguments: directory, name, nonce of the receiving script, SHA-256, and "" unless a file may be overwritten. Unlike a
# rename, a link never replaces an existing file. Exit code 4: name taken.

directory=$1
name=$2
nonce=$3
sha256=$4
may_overwrite=$5
cd -- "$directory" || exit 3
part=.$name.$nonce.part
seen=$({ openssl dgst -sha256 -r 2>/dev/null || sha256sum; } <"$part" | cut -c 1-64)
[ "$seen" = "$sha256" ] ||
  { echo "the received file has the SHA-256 $seen instead of $sha256" >&2; rm -f -- "$part"; exit 1; }
if [ -n "$may_overwrite" ]; then
  mv -f -- "$part" "$name" || exit 1
else
  ln -- "$part" "$name" 2>/dev/null || { [ -e "$name" ] && code=4 || code=1; rm -f -- "$part"; exit "$code"; }
  rm -f -- "$part"
fi
sync -d . 2>/dev/null || sync
