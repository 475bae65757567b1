# Prints the size, the kind and the checksums of a snapshot on this host.
#
# Argument: a snapshot on this host. Prints its size, its kind, its SHA-256, and the SHA-256 at its end with that of the
# content before it. Needed because etcdutl ignores the SHA-256 at the end: it exits with 0 even if bytes are flipped.

set -u
f=$1
[ -f "$f" ] || { echo "the file does not exist" >&2; exit 3; }
seen() { stat -L -c '%s %y %d %i' -- "$f"; }
before=$(seen) || exit 3
octets=${before%% *}
echo "size $octets"
# runbook inserts file_kind.LOOK here.
digest() { { openssl dgst -sha256 -r 2> /dev/null || sha256sum; } | cut -c 1-64; }
echo "whole $(digest < "$f")"
if [ "$(( octets % 512 ))" -eq 32 ]; then
  echo "body $(head -c -32 -- "$f" | digest)"
  echo "trailer $(tail -c 32 -- "$f" | od -A n -v -t x1 | tr -d ' \n')"
fi
[ "$(seen)" = "$before" ] ||
  { echo "the file changed while it was being read; a backup may still be writing it" >&2; exit 3; }
