# Prints the SHA-256, the size and etcdutl's status of a snapshot.
#
# Arguments: etcdutl, snapshot. Read-only. Prints three lines: SHA-256 and name, size, etcdutl's JSON.

set -u
openssl dgst -sha256 -r -- "$2" 2>/dev/null || sha256sum -- "$2" || exit 1
stat -c %s -- "$2" || exit 1
"$1" snapshot status "$2" -w json
