# Arguments: manifest directory, saved copies, run, component that must not be in place or "", components. The kubelet
# ignores dot-files, so it never reads a partial manifest. A symbolic link returns as a link if its target still has
# the saved content.

set -eu
from=$1
saved=$2
run=$3
unless=$4
shift 4
if [ -n "$unless" ]; then
  if [ -e "$from/$unless.yaml" ]; then
    echo "$from/$unless.yaml was put back by someone: remove that file, then type runbook resume" >&2
    exit 1
  fi
fi
for name in "$@"; do
  if [ "$name" = kube-apiserver ]; then
    rm -f -- "${saved%/*}/kubelet-refuses" "${saved%/*}/etcd-unseen" "${saved%/*}/api-unready"
  fi
  if [ ! -e "$from/$name.yaml" ]; then
    new=$from/.$name.yaml.$run
    if [ -L "$saved/.$name.yaml.link" ]; then
      cp -aT -- "$saved/.$name.yaml.link" "$new"
      cmp -- "$new" "$saved/$name.yaml" > /dev/null 2>&1 || rm -f -- "$new"
    fi
    if [ ! -L "$new" ]; then
      cp -a -- "$saved/$name.yaml" "$new"
      sync -d -- "$new"
    fi
    mv -T -- "$new" "$from/$name.yaml"
  fi
done
sync -d -- "$from"
