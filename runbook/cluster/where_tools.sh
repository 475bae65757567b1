# Prints where a run would find each of etcd's programs on this host, and its version.
#
# Arguments: the kubelet's directory, then pairs of a program and the plan's name or path for it. Read-only. Prints a line
# for each one that a run would find: program, origin, version or -, path or -. The server etcd is always the image's.
# shellcheck disable=SC2154,SC2034 # find_tool.sh sets `tool`, `origin`, `version` and `unfit`, and reads `manifests`

manifests=$1
shift
taken() {
  if [ "$1" = etcd ]; then in_image etcd; else choose "$1" "$2" && ! { [ -n "$unfit" ] && promising && unopened; }; fi
}
read_image
while [ $# -gt 1 ]; do
  if taken "$1" "$2"; then
    printf '%s %s %s %s\n' "$1" "$origin" "${version:--}" "$tool"
  elif unopened; then
    printf '%s unopened - -\n' "$1"
  fi
  shift 2
done
