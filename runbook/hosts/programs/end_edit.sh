# Replaces a file with its edited text, unless somebody has changed the file since begin_edit.sh copied it.
#
# Arguments: a file, its copy from begin_edit.sh, the edited text, where to keep the first version or "", and the
# condition of begin_edit.sh. The text `unchanged` means just that, but only if the copy has the file's text.
# The new file is written under a hidden name, which the kubelet ignores.
# An undo finds nothing to change if the edit was cut off, and must still remove its partial files.
: from commit_file.sh commit_file

set -eu
file=$1
copy=$2
edited=$3
first=$4
shift 4
if [ -L "$file" ] && [ -e "$file" ]; then file=$(readlink -f -- "$file"); fi
part=${file%/*}/.${file##*/}.part
if [ -e "$part" ]; then rm -f -- "$part"; fi
if [ -n "$first" ]; then rm -f -- "$first.part"; fi
now=
if [ "$#" = 0 ] || test "$@"; then
  if [ -e "$file" ]; then now=$(cat -- "$file"); fi
fi
before=$(cat -- "$copy")
after=$(cat -- "$edited" || :)
if [ -n "$now" ] && [ -z "$before" ] || [ -z "$after" ]; then
  echo "the host has lost runbook's working copy of $file, perhaps in a power cut, so the file is not edited yet" >&2
  exit 1
fi
[ "$now" = "$before" ] || {
  echo "$file was changed while runbook was editing it, so it is left as it is" >&2
  exit 1
}
if [ "$after" != unchanged ]; then
  if [ -n "$first" ] && [ ! -e "$first" ]; then
    cp -a -- "$file" "$first.part"
    commit_file "$first.part" "$first"
  fi
  cp -a -- "$file" "$part"
  cat -- "$edited" > "$part"
  commit_file "$part" "$file"
fi
rm -f -- "$copy" "$edited" "$edited.proven"
