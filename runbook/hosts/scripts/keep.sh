# Writes the host's copies of the journal and the plan, unless a newer runbook process controls the run.
#
# This works also while a command runs, because the copies have a separate flock.
: from commit_file.sh commit_file
: from guard.sh "${dir-}" answer claim enter fsync refuse
: from remote_script.py "${wait-}"

enter 95
(: >>copies.lock) 2>/dev/null || refuse 1 "cannot write to $dir on this host"
exec 9>>copies.lock
flock -w "$wait" 9 || refuse 96 "another runbook process is writing the copies of the journal"
claim
while [ $# -gt 0 ]; do
  name=$1 offset=$2 data=$3
  shift 3
  if [ "$offset" = 0 ]; then
    { printf '%s' "$data" >"$name.new" && commit_file "./$name.new" "./$name"; } || refuse 1 "cannot write $dir/$name"
  else
    [ "$(stat -c %s "$name" 2>/dev/null)" = "$offset" ] || refuse 94 "the length of $dir/$name has changed unexpectedly"
    { printf '%s' "$data" >>"$name" && fsync "$name"; } || refuse 1 "cannot write $dir/$name"
  fi
done
answer 0
