# Checks the outcome of one of the moves of move_directory.sh.
#
# Arguments: question, parent of the data directory, tag, generation directory. Read-only.
: from name_hidden_directories.sh "${discarded_name-}" "${old_name-}" "${staging_name-}" name_hidden_directories

set -u
question=$1
parent=$2
tag=$3
marks=$4
name_hidden_directories "$tag"
staging=$parent/$staging_name
old=$parent/$old_name
case $question in
  entered)
    [ -e "$marks/entered" ] || { echo "the new data was not moved to its directory"; exit 1; } ;;
  unstaged)
    [ ! -e "$staging/$discarded_name" ] || exit 0
    if [ -e "$staging" ] || [ -L "$staging" ]; then echo "$staging is still there"; exit 1; fi ;;
  kept)
    if [ -e "$marks/retired" ] && [ -e "$marks/had-data" ] && [ ! -d "$old/member" ]; then
      echo "the old data that was at $old/member is gone: put it back there"
      exit 1
    fi ;;
esac
