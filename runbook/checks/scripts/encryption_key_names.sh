# Arguments: the configuration's path on the host, then pairs of paths for each mount, in the container and on the
# host. Prints the names in the configuration, and which of its sockets exist. Follows key_names.sh.

set -u
config=$1
shift
outside() {
  at=$1
  printf '%s\n' "$at"
  shift
  while [ $# -gt 1 ]; do
    mount=${1%/}
    case $at in "$mount" | "$mount"/*) printf '%s\n' "${2%/}${at#"$mount"}" ;; esac
    shift 2
  done
}
[ -f "$config" ] || exit 0
printf 'file %s\n' "$config"
key_names "$config" | while IFS= read -r line; do
  printf '%s\n' "$line"
  case $line in socket\ *) outside "${line#socket }" "$@" | sort -u | while IFS= read -r at; do
    [ ! -S "$at" ] || printf 'there %s\n' "$at"
  done ;; esac
done
