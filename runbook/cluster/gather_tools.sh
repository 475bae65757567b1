# Puts etcdctl and etcdutl into the run's directory, from the host or from etcd's container image.
#
# Arguments: the run's directory for tools, the kubelet's directory, then pairs of a tool and the plan's name or path
# for it. Links each tool of the host there, and copies each one of etcd's image: a run removes etcd's containers, and
# their layers are then out of reach. An image without a container is mounted for the copy, at a new target each
# time: containerd 2.3 refuses one that it has used before.
# shellcheck disable=SC2154,SC2034 # find_tool.sh sets `tool`, `origin`, `unfit` and `image`, and reads the others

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
  if [ ! -x "$to/$1" ]; then
    target=$to/image.$(cut -c 1-8 /proc/sys/kernel/random/uuid)
    if ! fitting "$1" "$2" && unopened && mkdir -m 700 -- "$target"; then
      ! promising || unjudged=yes # the checks have counted on the image, and left the host's tools out
      containerd images mount "$image" "$target" > /dev/null && directories=$(printf '%s\n' "$target" | in_layers)
    fi
    if ! choose "$1" "$2" || { [ -n "$unfit" ] && [ -n "$unjudged" ]; }; then
      echo "neither this host nor etcd's image has a fitting $1: set spec.tools.upload to a directory that has it" >&2
      exit 1
    fi
    rm -f -- "$to/$1.part" || exit 1
    if [ "$origin" = host ]; then
      ln -s -- "$tool" "$to/$1.part" || exit 1
    else
      { cp -- "$tool" "$to/$1.part" && chmod 700 -- "$to/$1.part"; } || exit 1
    fi
    commit_file "$to/$1.part" "$to/$1" || exit 1
  fi
  shift 2
done
sync -d -- "$to"
