# Waits until this host's API server is ready, if etcd has a quorum or if the server was ready before.
#
# Arguments: the file of note_ready.sh, seconds for etcd, seconds for the API server, the number of words that ask etcd
# for its health, those words, then those that ask the API server. Without a quorum, no API server gets ready. So none is
# waited for then, unless it was ready before its restart.

set -u
was_ready=$1
etcd_seconds=$2
patience=$3
words=$4
now() { cut -d. -f1 /proc/uptime; }
first() { # runs the first so many words
  count=$1 total=$(( $# - 1 ))
  shift
  for word in "$@"; do
    [ "$count" -le 0 ] || set -- "$@" "$word"
    count=$(( count - 1 ))
  done
  shift "$total"
  "$@"
}
end=$(( $(now) + etcd_seconds ))
shift 4
until [ -e "$was_ready" ] || first "$words" "$@" > /dev/null 2>&1; do
  [ "$(now)" -lt "$end" ] || exit 0
  sleep 0.5
done
shift "$words"
end=$(( $(now) + patience ))
until said=$("$@" 2>&1); do
  [ "$(now)" -lt "$end" ] || { printf 'the API server is not ready: %s\n' "$said" >&2; exit 1; }
  sleep 0.5
done
