# Prints where a run would find each of etcd's programs on this host, and its version.
#
# Arguments: the kubelet's directory, then pairs of a program and the plan's name or path for it. Read-only. Prints a line
# for each one that a run would find: program, origin, version or -, path or -. The server etcd is always the image's.
: from find_tool.sh "${origin-}" "${tool-}" "${unfit-}" "${version-}" choose in_image promising unopened
: for find_tool.sh "${manifests-}"

manifests=$1
shift
taken() {
  taken_name=$1
  taken_path=$2
  if [ "$taken_name" = etcd ]; then
    in_image etcd
  else
    choose "$taken_name" "$taken_path" && ! { [ -n "$unfit" ] && promising && unopened; }
  fi
}
while [ $# -gt 1 ]; do
  name=$1
  planned=$2
  if taken "$name" "$planned"; then
    printf '%s %s %s %s\n' "$name" "$origin" "${version:--}" "$tool"
  elif unopened; then
    printf '%s unopened - -\n' "$name"
  fi
  shift 2
done
