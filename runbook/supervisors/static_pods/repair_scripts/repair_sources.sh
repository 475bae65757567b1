# Defines `source_of DIRECTORY FILE ELSEWHERE`, which prints where a host has a manifest, and fails if nowhere: in the
# kubelet's directory, behind a fence, where the plan says that somebody has moved etcd.yaml, or hidden since a removal.

source_of() {
  [ "$2" = etcd.yaml ] || set -- "$1" "$2" ""
  for place in "$1/$2" "$1/.$2.fenced" "$3" "$1/.$2.removed"; do
    if [ -f "$place" ]; then
      printf '%s\n' "$place"
      return 0
    fi
  done
  return 1
}
