# Puts back the certificates that this run has renewed.
#
# Arguments: the directory with the old files, the step's marker. A certificate is never put back if it has expired, or
# if somebody has changed its key since. DIRECTORY.back gets an empty file for each one that is, under the same path.
: from commit_file.sh commit_file
: from must.sh must
: from renewable.sh certificate_in lasts public_key

set -eu
kept=$1
marker=$2
if [ -d "$kept" ]; then
  must find "$kept" -type f ! -name '*.part' | while IFS= read -r old; do
    real=${old#"$kept"}
    rm -f -- "$real.part" "$real.part.lock"
    if cmp -s -- "$old" "$real" || ! lasts "$old" 0; then continue; fi
    [ "$(public_key "$(certificate_in "$old")")" = "$(public_key "$(certificate_in "$real")")" ] || continue
    mkdir -p -- "$kept.back${real%/*}"
    touch -- "$kept.back$real"
    sync -d -- "$kept.back${real%/*}"
    cp -a -- "$old" "$real.part"
    commit_file "$real.part" "$real"
  done
fi
rm -f -- "$marker"
[ ! -d "${marker%/*}" ] || sync -d -- "${marker%/*}"
