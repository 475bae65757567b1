# Defines `move_log FROM TO`, which moves the files of a separate WAL directory.
#
# It may be on another file system, so each file is durable in its new place before it leaves the old one.
: from commit_file.sh commit_file

move_log() {
  log_from=$1
  log_to=$2
  [ -d "$log_from" ] || return 0
  mkdir -p -m 700 -- "$log_to"
  for file in "$log_from"/*; do
    [ -f "$file" ] || continue
    cp -a -- "$file" "$log_to/.part"
    commit_file "$log_to/.part" "$log_to/${file##*/}"
    sync -d -- "${log_to%/*}"
    rm -f -- "$file"
  done
  rm -f -- "$log_from/.part" "$log_to/.part"
  sync -d -- "$log_from"
}
