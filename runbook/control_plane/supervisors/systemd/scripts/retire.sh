# Leaves a unit that this run holds stopped beyond the run, with a drop-in that says why.
#
# Arguments: saved copies, unit.
: from units.sh "${hold-}" "${unit-}" look_at put

saved=$1
name=$2
[ -e "$saved/.$name.held" ] || exit 0
look_at "$name"
[ -e "$hold" ] || exit 0
touch -- "$saved/.$unit.retired" && sync -d -- "$saved" || exit 1
# shellcheck disable=SC2016 # the text is for a person
printf '%s\n' '# A repair of runbook has left this member stopped. `runbook triage` shows how it can join again.' \
  '[Unit]' "ConditionPathExists=!$hold" | put "$hold" && systemctl daemon-reload
