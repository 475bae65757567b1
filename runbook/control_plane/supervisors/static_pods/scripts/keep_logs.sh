# Copies the end of the given components' logs into the run's directory.
#
# Arguments: run's directory, components. The kubelet deletes a pod's logs half a second after its end, so this copies the
# last 256 KiB of each. Logs are named by birth time and inode, so that none is kept twice or replaced by the log of a
# later container. A log that cannot be kept stops nothing.

set -eu
umask 077
place=$1
shift
for name in "$@"; do
  for log in /var/log/pods/kube-system_"$name"-*/"$name"/*.log; do
    if [ -e "$log" ]; then
      mkdir -p -- "$place/logs" || :
      is=$(stat -L -c '%W-%i' -- "$log") || is=unknown
      tail -c 262144 -- "$log" > "$place/logs/$name.$is.log" || :
    fi
  done
done
