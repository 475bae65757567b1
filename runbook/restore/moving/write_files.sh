# Replaces the files in a list with their edited texts, and keeps the first version of each.
#
# Arguments: a list, the directory for the first versions. Each line has the SHA-256 that a file must still have, its
# new text in base64, and its path. The last line is `end`. The list may have keys, so it is removed.
: from replace_file.sh keep_in replace_file

set -eu
umask 077
list=$1 kept=$2
trap 'rm -f -- "$list" "$list.proven"' EXIT
while read -r sum text file; do
  [ "$sum" != end ] || exit 0
  now=$(sha256sum < "$file")
  [ "${now%% *}" = "$sum" ] || {
    echo "$file was changed while runbook was editing it, so it is left as it is" >&2
    exit 1
  }
  keep_in "$kept" "$file"
  text=$(printf '%s' "$text" | base64 -d && echo .)
  printf '%s' "${text%.}" | replace_file "$file"
done < "$list"
echo "the host has lost runbook's list of edits, perhaps in a power cut, so the files are not edited yet" >&2
exit 1
