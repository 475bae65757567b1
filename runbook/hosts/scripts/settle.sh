# Lists the commands that were started here, once no other runbook process can start one.
#
# Prevented starts are left out.
: from guard.sh answer await_flock busy claim enter
: from remote_script.py "${wait-}"

enter 95
await_flock "$wait" || busy
claim
for intent in commands/*.intent; do
  [ -e "$intent" ] || continue
  first= key=${intent#*/}
  read -r first < "$intent"
  [ "$first" = '{"void": true}' ] || printf '%s\n' "${key%.intent}"
done
answer 0
