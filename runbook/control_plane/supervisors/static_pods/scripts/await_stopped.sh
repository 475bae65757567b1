# Waits until the kubelet has stopped the given static pods, and fails as soon as it is clear that it will not.
#
# Arguments: run's directory, time limit in seconds, the output of ``park.sh``, then ``NAME``, ``NAME/PORT`` or
# ``NAME/ADDRESS:PORT``. It prints the components that had a manifest or a pod.
#
# - A pod is gone if it has no ready sandbox and no running container. A missing container is not enough: in a crash
#   loop none runs for minutes, and a kubelet that has not yet noticed the missing manifest starts the next one, on
#   whatever data is there by then. The sandbox is ready as long as the kubelet wants the pod.
# - ``NAME/PORT`` is a process without data: once its port is closed, the runtime ends it at once. An API server closes
#   its port on SIGTERM, then waits for its clients' watches until its grace period of 30 s is over. With
#   ``--shutdown-delay-duration`` it keeps the port open first; the script waits for that, up to the time limit. etcd
#   has no port here, so it always gets SIGTERM and its whole grace period. An API server that was not ready
#   (``api-unready``) has no clients to hand over, so it is ended at once too.
# - A member that hangs (``etcd-silent``) would use all of its grace period, so it gets 3 s. etcd syncs each write before
#   it acknowledges it, so SIGKILL loses none.
# - A kubelet that started while its API server was down refuses to delete pods ("skipping delete because sources aren't
#   ready yet"). Others act within 4 s, so it has 5 s to close a port, and 5 s after a container's end for the sandbox.
#   There is no wait for a stopped kubelet, or for one that has started none of the API server's pods since a reboot.
#   Sandboxes from before the reboot show that. A runtime may have removed them, so with ``no-etcd`` none is needed.
# - An empty list has the key ``items`` or ``containers`` in the output of every crictl; the text between the brackets
#   differs by version.
# shellcheck disable=SC2013 # the lines are numbers

set -eu
place=$1
limit=$2
touched=$3
shift 3
begun=$(cut -d. -f1 /proc/uptime)
ended=$begun
hold=5
reported=
first=yes
while :; do
  left=
  listed=$(crictl pods -o json --state ready --label io.kubernetes.pod.namespace=kube-system \
    --label tier=control-plane) || listed=unknown
  case $listed in
    *"\"component\": \""* | *"\"component\":  \""* | *"\"items\":"*) ;;
    *) listed=unknown ;;
  esac
  for word in "$@"; do
    name=${word%/*}
    case $listed in
      unknown | *"\"component\": \"$name\""* | *"\"component\":  \"$name\""*) left="$left $word" ;;
    esac
  done
  if [ -z "$left" ]; then
    listed=$(crictl ps -o json --label io.kubernetes.pod.namespace=kube-system) || listed=unknown
    case $listed in
      *"container.name\": \""* | *"container.name\":  \""* | *"\"containers\":"*) ;;
      *) listed=unknown ;;
    esac
    for word in "$@"; do
      name=${word%/*}
      case $listed in
        unknown | *"container.name\": \"$name\""* | *"container.name\":  \"$name\""*) left="$left $word" ;;
      esac
    done
  fi
  now=$(cut -d. -f1 /proc/uptime)
  if [ -z "$left" ]; then break; fi
  if [ "$(( now - begun ))" -ge "$limit" ]; then exit 1; fi
  if [ -n "$first" ]; then
    first=
    systemctl is-active --quiet kubelet || exit 1
    listed=$(crictl pods -o json --state ready) || continue
    case $listed in
      *"config.source\": \"api\""* | *"config.source\":  \"api\""*) ;;
      *)
        if [ -e "$place/no-etcd" ]; then exit 1; fi
        listed=$(crictl pods -o json) || continue
        case $listed in *"config.source\": \"api\""* | *"config.source\":  \"api\""*) exit 1 ;; esac ;;
    esac
  fi
  ports=$(ss -Hltn) || ports=unknown
  idle=$(( now - ended ))
  for word in $left; do
    name=${word%/*}
    case $touched in *" $name"*) ;; *) touched="$touched $name" ;; esac
    alive=$(crictl ps -q --label io.kubernetes.pod.namespace=kube-system \
      --label "io.kubernetes.container.name=$name") || continue
    if [ -n "$alive" ]; then
      grace=30
      wait=$hold
      case $word in
        etcd)
          if [ -e "$place/etcd-silent" ]; then
            grace=3
            wait=0
          fi ;;
        */*)
          open=$ports
          if [ "$name" = kube-apiserver ] && [ -e "$place/api-unready" ]; then open=; fi
          case $open in
            unknown | *":${word##*/} "* | *" ${word##*/} "*)
              if grep -qsz '^--shutdown-delay-duration' /proc/[0-9]*/cmdline; then
                delay=0
                for each in $(cat /proc/[0-9]*/cmdline 2> /dev/null | tr '\0\n' '\n ' | sed -n \
                  -e '/^--shutdown-delay-duration[^0-9=]*$/N' \
                  -e 's/^--shutdown-delay-duration[^0-9]*0*\([1-9][0-9]*\)s.*/\1/p' \
                  -e 's/^--shutdown-delay-duration[^0-9]*0*[1-9].*/other/p'); do
                  delay=$each
                done
                if [ "$delay" = other ]; then delay=$limit; fi
                if [ "$delay" != 0 ] && [ -z "$reported" ]; then
                  echo "$name has --shutdown-delay-duration: waiting up to $delay s for its port to close" >&2
                  reported=yes
                fi
                wait=$(( hold + delay ))
              fi
              if [ "$(( now - begun ))" -ge "$wait" ]; then exit 1; fi ;;
            *)
              grace=0
              wait=0 ;;
          esac ;;
      esac
      if [ "$(( now - begun ))" -ge "$wait" ]; then
        for id in $alive; do
          crictl stop --timeout "$grace" "$id" > /dev/null || :
        done
        ended=$(cut -d. -f1 /proc/uptime)
      fi
    elif [ "$idle" -ge "$hold" ]; then
      exit 1
    fi
  done
  sleep 0.2
done
echo "$touched"
