# Arguments: the workspace, and the data directory. Prints what runs have kept, each with its time: the databases that
# repairs have saved, and the directories with the data that a restore has replaced. What a repair has set aside has its
# entry's number in the name, and is the data of a failed member.

for path in "$1"/*/history.db "$1"/*/before-repair.db "$2"/.*.old; do
  case $path in *.[0-9].old | *.[0-9][0-9].old) continue ;; esac
  if [ -e "$path" ]; then stat -c '%Y %n' -- "$path"; fi
done
