# Prints each manifest that was a symbolic link when the run saved it, and is a plain file now.
#
# Arguments: manifest directory, saved copies, files. Each line is NAME/TARGET.
: from find_manifest.sh "${manifest_name-}" find_manifest

from=$1
saved=$2
shift 2
for f in "$@"; do
  find_manifest "$from" "$f" "$saved"
  if [ -L "$saved/.$f.link" ] && [ -f "$from/$manifest_name" ] && [ ! -L "$from/$manifest_name" ]; then
    printf '%s/%s\n' "$manifest_name" "$(readlink -- "$saved/.$f.link")"
  fi
done
