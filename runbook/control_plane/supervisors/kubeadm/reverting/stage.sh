# Copies the former manifests that differ from those in place into the run's directory, and marks the pods to restart.
#
# Arguments: the manifests directory, the run's directory, `stacked` or "", then pairs of a path and a component. The
# copies are in ``former``. ``NAME.restarts`` marks the pods to restart: those that change, and those that depend on
# them. They have cached the old state, or wait in the kubelet's back-off.
: from commit_file.sh commit_file
: from find_manifest.sh "${manifest_name-}" find_manifest
: from note_manifest_name.sh note_manifest_name

set -eu
umask 077
live=$1
run_dir=$2
stacked=$3
former=$run_dir/former
shift 3
rm -rf -- "$former"
mkdir -- "$former"
while [ $# -gt 1 ]; do
  file=$1 name=$2
  shift 2
  [ -e "$file" ] || { echo "$file is missing" >&2; exit 1; }
  [ ! -d "$file" ] || { find_manifest "$file" "$name.yaml" ""; file=$file/$manifest_name; }
  find_manifest "$live" "$name.yaml" ""
  if [ ! -f "$file" ] || cmp -s -- "$file" "$live/$manifest_name"; then continue; fi
  note_manifest_name "$former" "$name.yaml"
  cat -- "$file" > "$former/.part"
  [ -s "$former/.part" ] || { echo "$file is empty" >&2; exit 1; }
  commit_file "$former/.part" "$former/$name.yaml"
done
follows=
for name in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  find_manifest "$live" "$name.yaml" ""
  if [ -e "$former/$name.yaml" ]; then
    case $name/$stacked in etcd/stacked | kube-apiserver/*) follows=yes ;; esac
  elif [ -z "$follows" ] || [ ! -e "$live/$manifest_name" ]; then
    continue
  fi
  touch -- "$former/$name.restarts"
done
sync -d -- "$former" "${former%/*}"
