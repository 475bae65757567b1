# Arguments: the directory with the old files, the step's marker. A certificate is never put back if it has expired, or
# if somebody has changed its key since.

set -eu
if [ -d "$1" ]; then
  find "$1" -type f ! -name '*.part' | while IFS= read -r old; do
    lasts "$old" 0 || continue
    real=${old#"$1"}
    [ "$(public_key_in "$old")" = "$(public_key_in "$real")" ] || continue
    cp -a -- "$old" "$real.part"
    sync -d -- "$real.part"
    mv -T -- "$real.part" "$real"
    sync -d -- "${real%/*}"
  done
fi
rm -f -- "$2"
