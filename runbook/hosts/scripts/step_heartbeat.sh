# Replaces the heartbeat of guard.sh while a command of spec.steps runs: each one brings the end of its output, if that
# has changed.
# shellcheck disable=SC2154,SC2034 # remote_script sets `recent`, run.sh sets `f`, and guard.sh reads `beat`

beat=1 sent=
recent_output() { cat "$f.first" "$f.previous" "$f.latest" 2>/dev/null | tail -c "$recent"; }
heartbeat() {
  sum=$(recent_output | sha256sum)
  [ "$sum" = "$sent" ] || recent_output
  sent=$sum
  frame beat 0
}
