# Checks the outcome of one of the moves of move_directory.sh.
#
# Arguments: question, parent of the data directory, tag, generation directory. Read-only.

set -u
case $1 in
  entered)
    [ -e "$4/entered" ] || { echo "the new data was not moved to its directory"; exit 1; } ;;
  unstaged)
    [ ! -e "$2/.$3.new/.$3.discarded" ] || exit 0
    if [ -e "$2/.$3.new" ] || [ -L "$2/.$3.new" ]; then echo "$2/.$3.new is still there"; exit 1; fi ;;
  kept)
    if [ -e "$4/retired" ] && [ -e "$4/had-data" ] && [ ! -d "$2/.$3.old/member" ]; then
      echo "the old data that was at $2/.$3.old/member is gone: put it back there"
      exit 1
    fi ;;
esac
