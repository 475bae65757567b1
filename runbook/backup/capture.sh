# Takes a snapshot with etcdctl, sends it to runbook, and leaves nothing on the host.
#
# Arguments: see Taking._words.
# shellcheck disable=SC2086 # each of these is a process ID or empty, or the words of a command
: from cipher.sh cipher
: from prelude.sh "${cipher_key-}" frame

dir=$1 name=$2 need=$3 limit=$4 beat=$5 stall=$6 utl=$7 bring=$8
shift 8
watched=0 watcher=
refuse() {
  outcome=$1
  reason=$2
  printf '%s\n' "$reason" >&2
  frame "$outcome" 0
  exit 0
}
busy() {
  [ $? = 1 ] || refuse failed "flock failed on the host"
  cat "$dir"/*.taking/since 2>/dev/null
  refuse busy "another snapshot is being taken on this host"
}
# The directory is the lock. The previous holder removes it before it releases the lock, so it may be gone after the
# wait. Then try again.
tries=0
until { mkdir -p "$dir" && command exec 9<"$dir"; } 2>/dev/null && { flock -w 2 9 || busy; } &&
  [ "$dir" -ef /proc/self/fd/9 ]; do
  tries=$(( tries + 1 ))
  [ "$tries" -lt 20 ] || refuse failed "cannot write in $dir"
done
chmod 700 "$dir"
own=$dir/$name saving= beater= sending= reading= begun=
# In bash, a background shell has these traps too until it sets its own. A signal must not run the cleanup there.
end() {
  self=$(exec sh -c 'echo "$PPID"')
  [ "${self:-$$}" = "$$" ] || return
  # A signal may arrive after a background process was started, but before its ID was stored.
  [ "$!" = "$begun" ] || kill -- "-$!" 2>/dev/null || kill "$!"
  kill -- "-$saving" 2>/dev/null || kill "$saving"
  kill $beater $watcher $sending $reading
  rm -rf "$dir"/*.taking
  rmdir "$dir" && rmdir "${dir%/*}"
}
# The cleanup by a background process, if this shell was killed. If another snapshot has started since, it has the lock,
# and has already removed everything.
orphaned() {
  [ -d "$own" ] || return
  kill -- "-$saving" || kill "$saving"
  kill $sending $reading
  exec 9<"$dir" && flock -w 2 9 && [ "$dir" -ef /proc/self/fd/9 ] || return
  rm -rf "$dir"/*.taking
  rmdir "$dir" && rmdir "${dir%/*}"
}
trap 'end 2>/dev/null' EXIT
trap 'exit 1' HUP INT TERM PIPE
# For background processes: sleep until a signal arrives, and exit if this shell is gone or has cleaned up. Another
# process may have its ID by then, so the directory is checked too. A signal may be lost on a shell that has only just
# started, so each background process also checks for a file that tells it to end.
nap() {
  sleep "$beat" >/dev/null 2>&1 &
  wait "$!"
  kill -0 "$$" 2>/dev/null || { orphaned 2>/dev/null; exit 0; }
  [ -d "$own" ] || exit 0
}
rm -rf "$dir"/*.taking
free=$(df -Pk "$dir" | awk 'NR == 2 { print $4 }')
[ -n "$free" ] || refuse failed "cannot read the free space of $dir"
[ "$(( free / 1024 ))" -ge "$(( need / 1048576 ))" ] ||
  refuse full "$(( free / 1024 )) MiB are free in $dir, and the snapshot needs $(( need / 1048576 )) MiB"
mkdir -m 700 "$own" || refuse failed "cannot write in $dir"
printf 'since %s\n' "$(date -u '+%Y-%m-%d %H:%M:%S UTC')" >"$own/since"
# In the background: if a cable is pulled, the connection stays open for hours without any data. If the output of the
# given command does not change for $stall seconds, the other side is gone, and this shell ends.
watch_for() {
  watched=$(( watched + 1 ))
  (
    trap 'exit 0' TERM
    left=$stall old=
    while nap; [ ! -e "$own/over.$watched" ] && now=$("$@"); do
      [ "$now" = "$old" ] || left=$stall
      [ "$left" -gt 0 ] || { kill "$$"; exit 0; }
      left=$(( left - beat )) old=$now
    done
  ) 9>&- 8<&- </dev/null >/dev/null 2>&1 &
  watcher=$! begun=$!
}
moved() {
  : >"$own/over.$watched"
  kill "$watcher" 2>/dev/null
  watcher=
}
# Request the tools one by one, because `head` may read more of the input than its share.
exec 8<&0
for each in $bring; do
  tool=${each%%:*} sum=${each#*:}
  size=${sum%%:*} sum=${sum#*:}
  : >"$own/$tool"
  frame bring "$tool"
  head -c "$size" <&8 >>"$own/$tool" 2>/dev/null &
  reading=$! begun=$!
  watch_for stat -c %s "$own/$tool"
  wait "$reading"
  moved
  reading=
  got=$(sha256sum <"$own/$tool")
  [ "${got%% *}" = "$sum" ] ||
    refuse failed "the upload of $tool is damaged or incomplete: $(stat -c %s "$own/$tool") of $size bytes arrived"
  chmod 700 "$own/$tool"
  said=$("$own/$tool" version 2>&1 </dev/null) ||
    refuse failed "the uploaded $tool does not run on this host: $said"
done
exec 8<&-
setsid timeout -k 5 "$limit" "$@" snapshot save "$own/snapshot.db" >"$own/said" 2>&1 </dev/null &
saving=$! begun=$!
# The heartbeat shows whether the other side is still there. It holds neither the lock nor, while it sleeps, the
# connection. It ends between two heartbeats and never within one, because each writes to both streams.
(
  over=
  trap '' PIPE
  trap 'over=1' TERM
  while nap; [ -z "$over" ] && [ ! -e "$own/saved" ]; do
    frame beat 0 || { kill "$$"; exit 0; }
  done
) 9>&- </dev/null &
beater=$! begun=$!
wait "$saving"
code=$?
: >"$own/saved"
kill "$beater"
wait "$beater"
saving= beater=
[ "$code" -eq 0 ] || { tail -n 5 "$own/said"; refuse failed "etcdctl snapshot save failed with exit code $code"; }
chmod 600 "$own/snapshot.db"
# etcdctl 3.5, in place of etcdutl, calls the command deprecated.
"$utl" snapshot status "$own/snapshot.db" -w json 2>&1 | sed -e '/^Deprecated: /d' -e '/^$/d'
size=$(stat -c %s "$own/snapshot.db") || refuse failed "the snapshot file has disappeared"
frame saved "$size"
# Wait until runbook is ready for raw data without frames. After `packed`, it has the form that wire.py reads.
watch_for true
read -r go || exit 0
moved
# The encryption gets its data through a named pipe, so that the sender below stays a process that can be watched.
if [ -n "$cipher_key" ]; then
  mkfifo "$own/sent" || exit 1
  (
    exec 9>&-
    cipher -e <"$own/sent"
  ) &
  encrypting=$! begun=$!
  exec >"$own/sent"
fi
packer='cat'
if [ "$go" = packed ]; then
  for one in 'gzip -1 -c' 'zstd -3 -q -c'; do
    ! nice $one </dev/null >/dev/null 2>&1 || packer="nice $one"
  done
  [ "$packer" != cat ] || printf r
fi
$packer <"$own/snapshot.db" &
sending=$! begun=$!
watch_for cat "/proc/$sending/fdinfo/0"
wait "$sending" || exit 1
[ "$packer" = cat ] || printf .
moved
if [ -n "$cipher_key" ]; then
  exec >/dev/null
  watch_for true
  wait "$encrypting" || exit 1
  moved
fi
# The uploaded tools are still needed to count the objects. After that, runbook closes the connection.
[ -z "$bring" ] || { watch_for true; read -r _; }
