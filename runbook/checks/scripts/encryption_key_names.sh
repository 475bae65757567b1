# Prints the names of the providers and keys in the API server's encryption configuration, and whether its KMS plugins
# listen.
#
# Arguments: the configuration's path on the host, then pairs of paths for each mount, in the container and on the host.
# Prints the names in the configuration, and for each of its sockets `listens PATH`, `dead PATH`, or nothing if that is
# unknown. A plugin that has crashed leaves its file, so only a connection tells.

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
try_socket() {
  case $1 in
    /@*) # An abstract socket belongs to the network that the API server shares with the host.
      sockets=$(cat /proc/net/unix) || return 0
      case $sockets in *" ${1#/}"*) echo listens ;; *) echo dead ;; esac ;;
    *)
      [ -e "$1" ] || [ -L "$1" ] || { echo dead; return 0; }
      # OpenSSL only serves to connect. It gives up at once, because this leaves it no protocol to offer.
      case $(LC_ALL=C timeout 3 openssl s_client -unix "$1" -tls1_3 -ciphersuites '' < /dev/null 2>&1) in
        *CONNECTED*) echo listens ;;
        *'Connection refused'*) echo dead ;;
      esac ;;
  esac
}
[ -f "$config" ] || exit 0
printf 'file %s\n' "$config"
key_names "$config" | while IFS= read -r line; do
  printf '%s\n' "$line"
  case $line in socket\ *) outside "${line#socket }" "$@" | sort -u | while IFS= read -r at; do
    state=$(try_socket "$at")
    [ -z "$state" ] || printf '%s %s\n' "$state" "$at"
  done ;; esac
done
