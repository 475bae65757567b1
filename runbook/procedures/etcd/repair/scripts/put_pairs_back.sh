# Puts back the certificates and keys that reissue.sh has replaced, and removes those that the host did not have.
#
# Argument: the directory for the old files of reissue.sh.

set -eu
umask 077
[ ! -d "$1" ] || must find "$1" -type f ! -name '*.part' | while IFS= read -r old; do
  replace_file "${old#"$1"}" < "$old"
done
[ ! -d "$1.absent" ] || must find "$1.absent" -type f | while IFS= read -r mark; do
  rm -f -- "${mark#"$1.absent"}" "${mark#"$1.absent"}.part"
done
