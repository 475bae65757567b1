# Prints the SHA-256, the size and etcdutl's status of a snapshot.
#
# Arguments: etcdutl, snapshot. Read-only. Prints three lines: SHA-256 and name, size, etcdutl's JSON.

set -u
etcdutl=$1
snapshot=$2
openssl dgst -sha256 -r -- "$snapshot" 2>/dev/null || sha256sum -- "$snapshot" || exit 1
stat -c %s -- "$snapshot" || exit 1
"$etcdutl" snapshot status "$snapshot" -w json
