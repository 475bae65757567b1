# Starts static pods, by putting their saved manifests back into the kubelet's directory.
#
# Arguments: manifest directory, saved copies, run, component that must not be in place or "", `lift` or "",
# components. The kubelet ignores dot-files, so it never reads a partial manifest. A symbolic link returns as a link if
# its target still has the saved content. A new file gets its directory's SELinux label; `cp -a` would bring the copy's.
#
# Without `lift`, a manifest that this run has taken from behind a fence returns there.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest

set -eu
from=$1
saved=$2
run=$3
unless=$4
lift=$5
shift 5
if [ -n "$unless" ]; then
  find_manifest "$from" "$unless.yaml" "$saved"
  if [ -e "$from/$manifest_name" ]; then
    echo "$from/$manifest_name was put back by someone: remove that file, then type runbook resume" >&2
    exit 1
  fi
fi
for name in "$@"; do
  find_manifest "$from" "$name.yaml" "$saved"
  if [ "$name" = kube-apiserver ]; then
    rm -f -- "${saved%/*}/kubelet-refuses" "${saved%/*}/etcd-unseen" "${saved%/*}/api-unready" "${saved%/*}/no-etcd"
  fi
  for marker in "${saved%/*}/$name".stopping.*; do
    if [ -e "$marker" ]; then rm -f -- "$marker"; fi
  done
  if [ -n "$lift" ] && [ ! -e "$from/$manifest_name" ] && [ ! -s "$saved/$name.yaml" ]; then
    echo "the saved manifest $saved/$name.yaml is empty or missing: put its text there, then type runbook resume" >&2
    exit 1
  fi
  if [ -n "$lift" ] && [ -e "$from/.$manifest_name.fenced" ]; then rm -f -- "$from/.$manifest_name.fenced"; fi
  if [ ! -e "$from/$manifest_name" ]; then
    new=$from/.$name.yaml.$run
    if [ -L "$saved/.$name.yaml.link" ]; then
      cp -aT -- "$saved/.$name.yaml.link" "$new"
      cmp -- "$new" "$saved/$name.yaml" > /dev/null 2>&1 || rm -f -- "$new"
    fi
    if [ ! -L "$new" ]; then cp -p --remove-destination -- "$saved/$name.yaml" "$new"; fi
    to=$from/$manifest_name
    if [ -z "$lift" ] && [ -e "$saved/.$name.yaml.fenced" ]; then to=$from/.$manifest_name.fenced; fi
    commit_file "$new" "$to"
  fi
done
sync -d -- "$from"
