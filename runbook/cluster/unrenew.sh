# Puts back the certificates that this run has renewed.
#
# Arguments: the directory with the old files, the step's marker. A certificate is never put back if it has expired, or
# if somebody has changed its key since. DIRECTORY.back gets an empty file for each one that is, under the same path.

set -eu
if [ -d "$1" ]; then
  must find "$1" -type f ! -name '*.part' | while IFS= read -r old; do
    real=${old#"$1"}
    rm -f -- "$real.part" "$real.part.lock"
    if cmp -s -- "$old" "$real" || ! lasts "$old" 0; then continue; fi
    [ "$(public_key "$(certificate_in "$old")")" = "$(public_key "$(certificate_in "$real")")" ] || continue
    mkdir -p -- "$1.back${real%/*}"
    touch -- "$1.back$real"
    sync -d -- "$1.back${real%/*}"
    cp -a -- "$old" "$real.part"
    commit_file "$real.part" "$real"
  done
fi
rm -f -- "$2"
[ ! -d "${2%/*}" ] || sync -d -- "${2%/*}"
