# Arguments: manifest directory, saved copies, files. Prints name and target of each manifest that was a symbolic link
# when it was saved, and is a plain file now.

from=$1
saved=$2
shift 2
for f in "$@"; do
  if [ -L "$saved/.$f.link" ] && [ -f "$from/$f" ] && [ ! -L "$from/$f" ]; then
    echo "$f $(readlink -- "$saved/.$f.link")"
  fi
done
