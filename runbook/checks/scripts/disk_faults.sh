# Arguments: directories, of which the nearest existing parent counts. Prints `read-only DIRECTORY` or
# `failing DIRECTORY`. Read-only. After an error, ext4 may refuse writes although it is mounted read-write.

export LC_ALL=C
for wanted in "$@"; do
  there=$wanted
  while [ ! -e "$there" ]; do there=${there%/*}; [ -n "$there" ] || there=/; done
  if [ ! -w "$there" ] || findmnt -n -o OPTIONS -T "$there" 2> /dev/null | grep -qE '(^|,)(emergency_ro|shutdown)(,|$)'; then
    echo "read-only $wanted"
  else
    case $(ls -lR -- "$wanted/" 2>&1 > /dev/null) in
      *"Input/output error"* | *"Structure needs cleaning"*) echo "failing $wanted" ;;
    esac
  fi
done
