# Defines a `heartbeat` that also sends the end of a custom step's output, if that has changed.
#
# It replaces the function of guard.sh while a command of spec.steps runs.
# shellcheck disable=SC2154,SC2034 # remote_script sets `recent`, run.sh sets `f`, and guard.sh reads `beat`

beat=1 sent=
recent_output() { cat "$f.first" "$f.previous" "$f.latest" 2>/dev/null | tail -c "$recent"; }
heartbeat() {
  sum=$(recent_output | sha256sum)
  [ "$sum" = "$sent" ] || recent_output
  sent=$sum
  frame beat 0
}
