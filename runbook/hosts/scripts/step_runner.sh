# Runs the command of a custom step, keeps the beginning and the end of its output, and durably records its exit code.
#
# Its output is bounded, and it can be ended: see step_group.sh. While it runs, the output is in $f.first, $f.previous
# and $f.latest. Afterwards $f.err has its beginning and its end.

f=$1 limit=$2 kill=$3 group=$4 keep=$5 gap=$6
shift 6
# Appends the input to a file until that has enough. dd writes each read at once, and reads nothing ahead.
# That of uutils must not get the file itself: it would truncate it, or with conv=notrunc hold short reads back.
fill() {
  filled=$1
  size=0
  while [ "$size" -lt "$keep" ]; do
    before=$size
    dd bs=16384 count=16 | cat >>"$filled" || return
    size=$(wc -c <"$filled") && [ "$size" -gt "$before" ] || return
  done
}
# Reads to the end even if the disk is full, so that the command never fails for its output.
collect() {
  if fill "$f.first"; then
    while fill "$f.latest"; do mv -f "$f.latest" "$f.previous" || break; done
  fi
  cat >/dev/null
}
collected() { cat "$f.first" "$f.previous" "$f.latest" 2>/dev/null; }

code=1
if mkfifo "$f.pipe"; then
  (
    exec <"$f.pipe" >/dev/null 2>&1 9>&-
    collect
    rm -f "$f.pipe"
  ) &
  setsid /bin/sh -c "$group" group "$f.pipe" "$limit" "$kill" "$@" 2>/dev/null
  code=$?
  # A daemon that the command has started may keep the pipe open.
  pauses=0
  while [ -e "$f.pipe" ] && [ "$pauses" -lt 20 ]; do
    sleep 0.1 2>/dev/null || sleep 1
    pauses=$(( pauses + 1 ))
  done
  if [ "$(collected | wc -c)" -lt "$(( 2 * keep ))" ]; then
    collected
  else
    head -c "$keep" "$f.first"
    printf '%s' "$gap"
    collected | tail -c "$keep"
  fi >&2
  rm -f "$f.pipe" "$f.first" "$f.previous" "$f.latest"
fi
printf '%s\n' "$code" >"$f.rc.new"
sync -d "$f.rc.new" 2>/dev/null || sync
mv -f "$f.rc.new" "$f.rc"
