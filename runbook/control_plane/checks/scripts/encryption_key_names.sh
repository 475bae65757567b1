# Prints the names of the providers and keys in the API server's encryption configuration, and whether its KMS plugins
# listen.
#
# Arguments: the configuration's path on the host, then pairs of paths for each mount, in the container and on the host.
# Prints the names in the configuration, and for each of its sockets `listens PATH`, `dead PATH`, or nothing if that is
# unknown. A plugin that has crashed leaves its file, so only a connection tells.
: from key_names.sh key_names

set -u
config=$1
shift
outside() {
  at=$1
  printf '%s\n' "$at"
  shift
  while [ $# -gt 1 ]; do
    in_container=$1
    on_host=$2
    mount=${in_container%/}
    case $at in "$mount" | "$mount"/*) printf '%s\n' "${on_host%/}${at#"$mount"}" ;; esac
    shift 2
  done
}
try_socket() {
  socket=$1
  case $socket in
    /@*) # An abstract socket belongs to the network that the API server shares with the host.
      sockets=$(cat /proc/net/unix) || return 0
      case $sockets in *" ${socket#/}"*) echo listens ;; *) echo dead ;; esac ;;
    *)
      [ -e "$socket" ] || [ -L "$socket" ] || { echo dead; return 0; }
      # OpenSSL only serves to connect. It gives up at once, because this leaves it no protocol to offer.
      case $(LC_ALL=C timeout 3 openssl s_client -unix "$socket" -tls1_3 -ciphersuites '' < /dev/null 2>&1) in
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
