# Defines `patiently COMMAND...`, which retries a kubectl command until a deadline.
#
# The first argument of each script that follows is the number of seconds to keep trying: an API server refuses much in
# its first seconds, and an object may change between reading and writing it.

set -u
patience=$1
end=$(( $(cut -d. -f1 /proc/uptime) + patience ))
shift
give_up() { printf '%s\n' "$said" >&2; exit 1; }
patiently() {
  unanswered=
  until said=$("$@" 2>&1 >&3); do
    [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || give_up
    # The controllers are stopped, so nothing would start a webhook's pod. It gets one more try.
    case $said in *'failed calling webhook'*) [ -z "$unanswered" ] || give_up; unanswered=yes ;; esac
    sleep 1
  done 3>&1
  [ -z "$said" ] || printf '%s\n' "$said" >&2 # a warning must not mix with output that is parsed
}
