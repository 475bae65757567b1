# Defines a `heartbeat` that also sends the end of a custom step's output, if that has changed.
#
# It replaces the function of guard.sh while a command of spec.steps runs.
: from prelude.sh frame
: from remote_script.py "${recent-}"
: from run.sh "${f-}"
: for guard.sh "${beat-}"

beat=1 sent=
recent_output() { cat "$f.first" "$f.previous" "$f.latest" 2>/dev/null | tail -c "$recent"; }
heartbeat() {
  sum=$(recent_output | sha256sum)
  [ "$sum" = "$sent" ] || recent_output
  sent=$sum
  frame beat 0
}
