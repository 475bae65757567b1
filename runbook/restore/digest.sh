# Prints the SHA-256 of a file.
#
# Argument: file. Read-only. Prefers openssl: if present, it is several times faster than sha256sum on many hosts.

file=$1
openssl dgst -sha256 -r -- "$file" 2>/dev/null || sha256sum -- "$file"
