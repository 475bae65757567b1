# Arguments: saved copies, pattern of the hostPath, the new directory, run. Points the saved etcd.yaml at the new
# directory if that exists, else at the plan's. Only the path's suffix changes, so the same script undoes the edit.

set -eu
suffix=
if [ -d "$3" ]; then suffix=-$4; fi
[ -n "$suffix" ] || grep -qF -- "$3" "$1/etcd.yaml" || exit 0
lines=$(grep -cE -- "$2" "$1/etcd.yaml") || :
if [ "$lines" != 1 ]; then
  echo "$1/etcd.yaml must have exactly one line with the hostPath of etcd's data" >&2
  exit 1
fi
cp -a -- "$1/etcd.yaml" "$1/.etcd.yaml"
sed -E -e 's;'"$2"';\1'"$suffix"'\3;' -- "$1/etcd.yaml" > "$1/.etcd.yaml"
before=$(sed -E -e 's;'"$2"';\1\3;' -- "$1/etcd.yaml")
after=$(sed -E -e 's;'"$2"';\1\3;' -- "$1/.etcd.yaml")
if [ "$before" != "$after" ]; then
  echo "the edit of $1/etcd.yaml changed more than the hostPath" >&2
  exit 1
fi
sync -d -- "$1/.etcd.yaml"
mv -T -- "$1/.etcd.yaml" "$1/etcd.yaml"
sync -d -- "$1"
