# Prints the host's lock and the directories of its runs.
#
# Arguments: lock, workspaces. Read-only. Both are in base64, so that no name breaks the format.
: from must.sh must

set -u
lock=$1
if [ -e "$lock" ]; then printf 'lock '; must head -c 4096 -- "$lock" | must base64 | must tr -d '\n'; echo; fi
shift
for dir in "$@"; do
  for run in "$dir"/*/; do
    [ -f "${run}journal.jsonl" ] && printf 'run %s\n' "$(printf %s "${run%/}" | must base64 | must tr -d '\n')"
  done
done
exit 0
