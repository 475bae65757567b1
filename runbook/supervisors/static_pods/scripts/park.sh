# Arguments: manifest directory, saved copies, components. Removes their manifests, but only if the saved, durable copy of
# each is identical. Prints the components that had one.
#
# ``etcd-unseen`` exists from before the removal of etcd.yaml until ``await_stopped.sh`` has listed the pods, in case
# the command is killed in between.

set -eu
umask 077
from=$1
saved=$2
place=${saved%/*}
run=${place##*/}
shift 2
parked=
for name in "$@"; do
  if [ -e "$from/$name.yaml" ]; then
    cmp -- "$from/$name.yaml" "$saved/$name.yaml" > /dev/null || {
      echo "$from/$name.yaml was changed since this run saved it ($saved/$name.yaml)" >&2
      exit 1
    }
    parked="$parked $name"
  fi
done
case $parked in *" etcd"*) touch -- "$place/etcd-unseen" || : ;; esac
for name in "$@"; do
  rm -f -- "$from/$name.yaml" "$from/.$name.yaml.$run"
done
sync -d -- "$from"
echo "$parked"
