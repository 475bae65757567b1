# Arguments: a file, its copy from begin_edit.sh, the edited text, where to keep the first version or "". An empty text
# means that nothing changes. The new file is written under a hidden name, which the kubelet ignores.
# An undo finds nothing to change if the edit was cut off, and must still remove its partial files.

set -eu
file=$1
if [ -L "$1" ] && [ -e "$1" ]; then file=$(readlink -f -- "$1"); fi
part=${file%/*}/.${file##*/}.part
if [ -e "$part" ]; then rm -f -- "$part"; fi
if [ -n "$4" ]; then rm -f -- "$4.part"; fi
if [ -s "$3" ]; then
  now=$(cat -- "$file")
  before=$(cat -- "$2")
  [ "$now" = "$before" ] || {
    echo "$1 was changed while runbook was editing it, so it is left as it is" >&2
    exit 1
  }
  if [ -n "$4" ] && [ ! -e "$4" ]; then
    cp -a -- "$file" "$4.part"
    sync -d -- "$4.part"
    mv -T -- "$4.part" "$4"
    sync -d -- "${4%/*}"
  fi
  cp -a -- "$file" "$part"
  cat -- "$3" > "$part"
  sync -d -- "$part"
  mv -T -- "$part" "$file"
  sync -d -- "${file%/*}"
fi
rm -f -- "$2" "$3" "$3.proven"
