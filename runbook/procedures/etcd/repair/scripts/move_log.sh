# Defines `move_log FROM TO`, which moves the files of a separate WAL directory.
#
# It may be on another file system, so each file is durable in its new place before it leaves the old one.

move_log() {
  [ -d "$1" ] || return 0
  mkdir -p -m 700 -- "$2"
  for file in "$1"/*; do
    [ -f "$file" ] || continue
    cp -a -- "$file" "$2/.part"
    commit_file "$2/.part" "$2/${file##*/}"
    sync -d -- "${2%/*}"
    rm -f -- "$file"
  done
  rm -f -- "$1/.part" "$2/.part"
  sync -d -- "$1"
}
