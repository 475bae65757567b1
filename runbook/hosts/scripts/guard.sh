# Defines functions that guard a run: its flock, its epoch, the host's lock, and the files of each command.
: from callers "${f-}"
: from commit_file.sh commit_file
: from prelude.sh frame
: from remote_script.py "${beat-}" "${format-}" "${tail-}"

dir=$1 run=$2 epoch=$3 owner=$4 known=$5 public=$6 lock=$7 void=$8
shift 8
answer() {
  frame end "$1"
  exit 0
}
refuse() {
  refusal_code=$1
  refusal_reason=$2
  printf '%s\n' "$refusal_reason" >&2
  answer "$refusal_code"
}
fsync() { sync -d "$@" 2>/dev/null || sync; }
for tool in flock timeout setsid; do
  command -v "$tool" >/dev/null || refuse 127 "$tool is missing on this host (packages util-linux and coreutils)"
done
enter() {
  code_if_missing=$1
  cd "$dir" 2>/dev/null || refuse "$code_if_missing" "the run's directory $dir does not exist on this host"
  same_format
  [ -d commands ] || mkdir commands 2>/dev/null || [ -d commands ] ||
    refuse 1 "cannot write to $dir on this host; nothing was started"
}
# A directory that names no format is new, or has the layout of the first format.
same_format() {
  named=
  [ ! -f format ] || IFS= read -r named <format
  case $named in
    "$format") ;;
    "${format%/*}"/v[1-9]*) refuse 93 "$dir is from a later release of runbook (format $named)" ;;
  esac
}
heartbeat() { frame beat 0; }
writable=
# The flock alone shows whether a command of this run is running: the detached process holds it until it ends.
await_flock() {
  left=$1
  [ -n "$writable" ] || (: >>lock) 2>/dev/null || refuse 1 "cannot write to $dir on this host; nothing was started"
  writable=1
  exec 9>>lock
  until flock -w "$(( left < beat ? left : beat ))" 9; do
    left=$(( left - beat ))
    [ "$left" -gt 0 ] || return 1
    heartbeat
  done
}
busy() {
  other=
  [ ! -f running ] || IFS= read -r other <running
  refuse 96 "another command of this run is still running on this host: ${other:-unknown}"
}
# Check that no newer runbook process controls the run and that nobody has taken it over, then claim it. If the epoch
# file already has our own epoch and token, no lock is needed: the file has one line, and is only replaced as a whole.
claim() {
  read_epoch
  [ "$held $by" = "$epoch $owner" ] || raise_epoch
  # The script of a command that was given up may still arrive here. With an intent on disk it cannot start anything.
  for given_up in $void; do
    [ -e "commands/$given_up.intent" ] || printf '%s\n' '{"void": true}' >"commands/$given_up.intent"
  done
}
read_epoch() {
  held=0 by=
  [ -f epoch ] && IFS=' ' read -r held by <epoch
}
# Print who controls the run and since when, from the journal's copy; nothing if the copy does not have that line yet.
whose() {
  [ -z "$by" ] || grep -F -e "\"owner\":\"$by\"" journal.jsonl 2>/dev/null | tail -n 1 |
    sed -n 's/^{"seq":[0-9]*,"at":"\([-0-9]*\)T\([0-9:]*\)[^"]*".*"holder":"\([^"\\]*\)".*/ (\3, since \1 \2 UTC)/p'
}
forgotten() {
  refuse 97 "this run was taken over $1$(whose), so this runbook process can no longer change the host"
}
# One line for each runbook process that ever claimed this host: its epoch, its token, and its signing key. `adopt`
# uses them to find out which journal lines are genuine.
endorse() {
  line="$epoch ${owner:--}${public:+ $public}"
  [ -n "$public" ] && ! grep -q -x -F -e "$line" claims 2>/dev/null || return 0
  { { cat claims 2>/dev/null || :; printf '%s\n' "$line"; } >claims.new && commit_file ./claims.new ./claims; } ||
    refuse 92 "cannot write to $dir on this host; nothing was started"
}
raise_epoch() {
  exec 8>>epoch.lock
  flock 8
  read_epoch
  case $held in '' | *[!0-9]* | ????????????????*) held=0 by= ;; esac
  [ "$held" -le "$epoch" ] ||
    refuse 97 "a newer runbook process controls this run$(whose), so the host refuses your changes"
  if [ -n "$by" ] && [ "$by" != "$owner" ]; then
    [ "$held" -lt "$epoch" ] || forgotten elsewhere
    case " $known " in
      *" * "* | *" $by "*) ;;
      *) forgotten "on another machine" ;;
    esac
  fi
  endorse
  # Made durable with the epoch. A crash may leave the file empty, which means the same as none.
  [ -s format ] || printf '%s\n' "$format" >format
  if [ "$held" -lt "$epoch" ]; then
    { printf '%s\n' "$epoch${owner:+ $owner}" >epoch.new && fsync format && commit_file ./epoch.new ./epoch; } ||
      refuse 92 "cannot write to $dir on this host; nothing was started"
  fi
  exec 8>&-
}
owned() {
  [ -e "$lock" ] || [ -L "$lock" ] || return 0
  line=
  IFS= read -r line <"$lock" || [ -n "$line" ] || refuse 98 "cannot read the lock file $lock on this host"
  case $line in *"\"run\": \"$run\""* | *"\"run\":\"$run\""*) return 0 ;; esac
  printf '%s\n' "$line"
  refuse 98 "another run has locked this host: $lock contains $line"
}
intend() {
  { printf '%s\n' "$1" >"$f.intent" && fsync "$f.intent" commands; } ||
    refuse 1 "cannot write to $dir on this host; nothing was started"
}
record() {
  printf '%s\n' "$1" >"$f.rc.new"
  fsync "$f.rc.new"
  mv -f "$f.rc.new" "$f.rc"
}
# Print one byte more than the limit, to show that the output is longer.
tails() {
  [ ! -s "$f.out" ] || tail -c "$(( tail + 1 ))" "$f.out"
  [ ! -s "$f.err" ] || tail -c "$(( tail + 1 ))" "$f.err" >&2
}
report() {
  code=lost
  IFS= read -r code <"$f.rc"
  tails
  answer "${code:-lost}"
}
