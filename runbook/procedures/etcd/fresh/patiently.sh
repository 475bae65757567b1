# Functions for the scripts that follow this text. Their first argument is the number of seconds to keep trying: an API
# server refuses much in its first seconds, and an object may change between reading and writing it.

set -u
end=$(( $(cut -d. -f1 /proc/uptime) + $1 ))
shift
patiently() {
  until "$@"; do
    [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || exit 1
    sleep 1
  done
}
