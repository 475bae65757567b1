# Puts etcdctl and etcdutl into the run's directory, from the host or from etcd's container image.
#
# Arguments: the run's directory for tools, the kubelet's directory, then pairs of a tool and the plan's name or path
# for it. Links each tool of the host there, and copies each one of etcd's image: a run removes etcd's containers, and
# their layers are then out of reach. An image without a container is mounted for the copy, at a new target each
# time: containerd 2.3 refuses one that it has used before.
: from commit_file.sh commit_file
: from find_tool.sh "${image-}" "${origin-}" "${tool-}" "${unfit-}" choose containerd fitting in_layers promising
: from find_tool.sh read_image unopened
: for find_tool.sh "${directories-}" "${manifests-}"

to=$1 manifests=$2 unjudged=
shift 2
unmount() {
  for old in "$to"/image*; do
    [ -d "$old" ] || continue
    containerd images unmount --rm "$old" > /dev/null
    rmdir -- "$old"
  done
}
trap unmount EXIT
trap 'exit 143' HUP INT TERM
unmount
read_image
while [ $# -gt 1 ]; do
  name=$1
  planned=$2
  if [ ! -x "$to/$name" ]; then
    target=$to/image.$(cut -c 1-8 /proc/sys/kernel/random/uuid)
    if ! fitting "$name" "$planned" && unopened && mkdir -m 700 -- "$target"; then
      ! promising || unjudged=yes # the checks have counted on the image, and left the host's tools out
      containerd images mount "$image" "$target" > /dev/null && directories=$(printf '%s\n' "$target" | in_layers)
    fi
    if ! choose "$name" "$planned" || { [ -n "$unfit" ] && [ -n "$unjudged" ]; }; then
      echo "neither this host nor etcd's image has a fitting $name: set spec.tools.upload to a directory that has it" >&2
      exit 1
    fi
    rm -f -- "$to/$name.part" || exit 1
    if [ "$origin" = host ]; then
      ln -s -- "$tool" "$to/$name.part" || exit 1
    else
      { cp -- "$tool" "$to/$name.part" && chmod 700 -- "$to/$name.part"; } || exit 1
    fi
    commit_file "$to/$name.part" "$to/$name" || exit 1
  fi
  shift 2
done
sync -d -- "$to"
