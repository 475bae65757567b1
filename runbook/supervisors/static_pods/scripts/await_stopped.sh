# Arguments: saved copies, time limit in seconds, the kubelet's relist interval in seconds, the output of ``park.sh``,
# then ``NAME``, ``NAME/PORT`` or ``NAME/ADDRESS:PORT``. Waits until these pods are gone. Prints the components that had
# a manifest or a pod.
#
# - A pod is gone if it has no ready sandbox and no running container. A missing container is not enough: in a crash
#   loop none runs for minutes, and a kubelet that has not yet noticed the missing manifest starts the next one, on
#   whatever data is there by then. The sandbox is ready as long as the kubelet wants the pod.
# - ``NAME/PORT`` is a process without data: once its port is closed, the runtime ends it at once. An API server closes
#   its port on SIGTERM, then waits for its clients' watches until its grace period of 30 s is over. With
#   ``--shutdown-delay-duration`` it keeps the port open first; the script waits for that, up to the time limit. etcd
#   has no port here, so it always gets SIGTERM and its whole grace period. An API server that was not ready
#   (``api-unready``) has no clients to hand over, so it is ended at once too.
# - A kubelet that started while its API server was down refuses to delete pods ("skipping delete because sources aren't
#   ready yet"). Others act within 4 s. So after 5 s the runtime stops the container, and 5 s after the container's end,
#   the sandbox. If the kubelet starts the pod again, it is stopped again: it must stay away for 3 s, and until the
#   relist interval is over. ``kubelet-refuses`` has the start of that interval (uptime in seconds), in case this script
#   is killed and run again.
# - An etcd with a manifest and without a sandbox is watched in the same way: the kubelet may be about to start it, up
#   to 90 s after the host's boot. Such an API server is watched for 3 s, and until 90 s after the boot.
# - An empty list has the key ``items`` or ``containers`` in the output of every crictl; the text between the brackets
#   differs by version.
# shellcheck disable=SC2013 # the lines are numbers

set -eu
umask 077
saved=$1
limit=$2
relist=$3
parked=$4
place=${saved%/*}
shift 4
begun=$(cut -d. -f1 /proc/uptime)
ended=$begun
since=$begun
hold=5
refused=
reported=
watch=
if [ -z "$parked" ] && [ -e "$place/kubelet-refuses" ]; then
  since=$(cat -- "$place/kubelet-refuses")
  if [ -z "$since" ]; then since=$begun; fi
  if [ "$begun" -ge "$since" ]; then watch=yes; else since=$begun; fi
fi
touched=$parked
late=0
first=yes
while :; do
  left=
  names=
  listed=$(crictl pods -o json --state ready --label io.kubernetes.pod.namespace=kube-system \
    --label tier=control-plane) || listed=unknown
  case $listed in
    *"\"component\": \""* | *"\"component\":  \""* | *"\"items\":"*) ;;
    *) listed=unknown ;;
  esac
  for word in "$@"; do
    name=${word%/*}
    case $listed in
      unknown | *"\"component\": \"$name\""* | *"\"component\":  \"$name\""*)
        left="$left $word"
        names="$names $name" ;;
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
        unknown | *"container.name\": \"$name\""* | *"container.name\":  \"$name\""*)
          left="$left $word"
          names="$names $name" ;;
      esac
    done
  fi
  now=$(cut -d. -f1 /proc/uptime)
  if [ -n "$first" ] && [ "$listed" != unknown ]; then
    first=
    for word in "$@"; do
      name=${word%/*}
      expected=
      case $parked in *" $name"*) expected=$name ;; esac
      if [ "$name" = etcd ] && [ -e "$place/etcd-unseen" ]; then expected=etcd; fi
      case $names in *" $name"*) expected= ;; esac
      case $expected in
        etcd)
          watch=yes
          since=$begun
          echo "$since" > "$place/kubelet-refuses" || : ;;
        kube-apiserver)
          watch=yes
          if [ "$relist" = 0 ]; then relist=1; fi ;;
      esac
      if [ "$name" = etcd ]; then rm -f -- "$place/etcd-unseen"; fi
    done
  fi
  if [ -z "$left" ]; then
    if [ -z "$watch" ]; then break; fi
    if [ "$relist" -gt 0 ] && [ "$(( 90 - relist ))" -gt "$since" ]; then since=$(( 90 - relist )); fi
    if [ "$(( now - ended ))" -ge 3 ] && [ "$(( now - since ))" -ge "$relist" ]; then break; fi
    sleep 0.2
    continue
  fi
  if [ "$(( now - begun ))" -ge "$limit" ]; then
    hold=0
    late=$(( late + 1 ))
    if [ "$late" -gt 5 ]; then
      if [ "$listed" = unknown ]; then
        echo "crictl does not answer, so these may still run:$names" >&2
      else
        echo "the container runtime could not stop these:$names" >&2
      fi
      exit 1
    fi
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
        */*)
          grace=1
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
              fi ;;
            *)
              grace=0
              wait=0 ;;
          esac ;;
      esac
      if [ "$late" -gt 0 ] || [ "$(( now - begun ))" -ge "$wait" ]; then
        for id in $alive; do
          crictl stop --timeout "$grace" "$id" > /dev/null || :
        done
        ended=$(cut -d. -f1 /proc/uptime)
      fi
    elif [ "$idle" -ge "$hold" ]; then
      if [ -z "$refused" ]; then
        echo "the kubelet did not stop these, so the container runtime does:$names" >&2
        refused=yes
        watch=yes
        since=$begun
        echo "$since" > "$place/kubelet-refuses" || :
      fi
      for id in $(crictl pods -q --state ready --label io.kubernetes.pod.namespace=kube-system \
        --label "component=$name" --label tier=control-plane); do
        crictl stopp "$id" > /dev/null || :
      done
      ended=$(cut -d. -f1 /proc/uptime)
    fi
  done
  sleep 0.2
done
echo "$touched"
