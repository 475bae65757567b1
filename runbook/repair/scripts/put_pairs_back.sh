# Puts back the certificates and keys that reissue.sh has replaced, and removes those that the host did not have.
#
# Argument: the directory for the old files of reissue.sh.
: from must.sh must
: from replace_file.sh replace_file

set -eu
umask 077
kept=$1
[ ! -d "$kept" ] || must find "$kept" -type f ! -name '*.part' | while IFS= read -r old; do
  replace_file "${old#"$kept"}" < "$old"
done
[ ! -d "$kept.absent" ] || must find "$kept.absent" -type f | while IFS= read -r mark; do
  rm -f -- "${mark#"$kept.absent"}" "${mark#"$kept.absent"}.part"
done
