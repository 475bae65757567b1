# Defines `source_of DIRECTORY FILE ELSEWHERE`, which prints where a host has a manifest, and fails if it has none.
#
# It looks in the kubelet's directory, behind a fence, where the plan says that somebody has moved etcd.yaml, and for a
# file hidden since a removal. Another manifest beside the moved etcd.yaml counts if only root can have written it: that
# may be in /tmp.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

source_of() {
  if [ "$2" != etcd.yaml ] && [ -n "$3" ]; then
    case $(stat -c '%u %A' -- "${3%/*}/$2" 2> /dev/null) in
      "0 -"????[!w]??[!w]*) set -- "$1" "$2" "${3%/*}/$2" ;;
      *) set -- "$1" "$2" "" ;;
    esac
  fi
  find_manifest "$1" "$2" ""
  for place in "$1/$manifest_name" "$1/.$manifest_name.fenced" "$3" "$1/.$manifest_name.removed"; do
    if [ -f "$place" ]; then
      printf '%s\n' "$place"
      return 0
    fi
  done
  return 1
}
