# Defines `source_of DIRECTORY FILE ELSEWHERE`, which prints where a host has a manifest, and fails if it has none.
#
# It looks in the kubelet's directory, behind a fence, where the plan says that somebody has moved etcd.yaml, and for a
# file hidden since a removal. Another manifest beside the moved etcd.yaml counts if only root can have written it: that
# may be in /tmp.
: from find_manifest.sh "${manifest_name-}" find_manifest

source_of() {
  source_directory=$1
  source_name=$2
  moved_to=$3
  if [ "$source_name" != etcd.yaml ] && [ -n "$moved_to" ]; then
    case $(stat -c '%u %A' -- "${moved_to%/*}/$source_name" 2> /dev/null) in
      "0 -"????[!w]??[!w]*) moved_to=${moved_to%/*}/$source_name ;;
      *) moved_to= ;;
    esac
  fi
  find_manifest "$source_directory" "$source_name" ""
  for place in "$source_directory/$manifest_name" "$source_directory/.$manifest_name.fenced" "$moved_to" \
    "$source_directory/.$manifest_name.removed"; do
    if [ -f "$place" ]; then
      printf '%s\n' "$place"
      return 0
    fi
  done
  return 1
}
