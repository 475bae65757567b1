# Leaves a unit that this run holds stopped beyond the run, with a drop-in that says why.
#
# Arguments: saved copies, unit.
# shellcheck disable=SC2154 # units.sh sets `unit` and `hold`

[ -e "$1/.$2.held" ] || exit 0
look_at "$2"
[ -e "$hold" ] || exit 0
touch -- "$1/.$unit.retired" && sync -d -- "$1" || exit 1
# shellcheck disable=SC2016 # the text is for a person
printf '%s\n' '# A repair of runbook has left this member stopped. `runbook triage` shows how it can join again.' \
  '[Unit]' "ConditionPathExists=!$hold" | put "$hold" && systemctl daemon-reload
