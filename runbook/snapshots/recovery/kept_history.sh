# Arguments: the workspace, and the data directory. Prints what runs have kept, each with its time: the databases that
# repairs have saved, and the directories with the data that was replaced.

for path in "$1"/*/history.db "$1"/*/before-repair.db "$2"/.*.old; do
  if [ -e "$path" ]; then stat -c '%Y %n' -- "$path"; fi
done
