# Waits until a server answers again, if it answered before this run stopped it.
#
# Arguments: marker file, seconds, command that asks. After one timeout it never waits again; if etcd does not serve, it
# does not wait for the API server either.

set -u
mark=$1
seconds=$2
end=$(( $(cut -d. -f1 /proc/uptime) + seconds ))
shift 2
[ -e "$mark" ] || exit 0
while ! "$@" > /dev/null; do
  if [ "$(cut -d. -f1 /proc/uptime)" -ge "$end" ]; then
    rm -f -- "$mark" "${mark%/*}/api-answered"
    what=${mark##*/}
    echo "${what%-answered} does not serve yet, but did before this run stopped it; the rollback continues" >&2
    exit 1
  fi
  sleep 0.5
done
