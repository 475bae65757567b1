# Prints the host's lock, and the commands of a run with their output, in order.
#
# Arguments: workspace, lock, run or "" for the two newest.
: from must.sh must
: from say.sh by_age keep say
: for bug_report/questions.py "${worst-}"

workspace=$1 lock=$2 run=$3
say ls -la -- "$workspace"
if [ -e "$lock" ]; then say cat -- "$lock"; else printf '\nthe host is not locked: %s does not exist\n' "$lock"; fi
[ -n "$run" ] || for dir in $(by_age "$workspace" | must head -n 2); do run="$run $dir"; done
for one in $run; do
  dir=$workspace/$one
  [ -d "$dir" ] || { printf '\nthis host has no directory for the run %s\n' "$one"; continue; }
  say ls -la -- "$dir"
  for intent in $(by_age -r "$dir/commands" | must sed -n 's/\.intent$//p'); do
    printf '\n--- %s\n' "$one/commands/$intent"
    f=$dir/commands/$intent
    keep 20000 cat -- "$f.intent"
    code='none: the command is still running, or was killed'
    [ ! -f "$f.rc" ] || code=$(head -c 20 "$f.rc")
    printf 'exit code: %s\n' "$code"
    for part in out err; do
      [ -s "$f.$part" ] || continue
      printf 'std%s:\n' "$part"
      keep 40000 cat -- "$f.$part"
    done
  done
done
worst=0
