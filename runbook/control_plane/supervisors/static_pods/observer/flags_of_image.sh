# Prints whether the etcd in a container image accepts the given flags, without starting a server.
#
# Arguments: an image, etcd's program as the manifest names it, then its flags. Read-only.
#
# Only this very image counts: a container from before an upgrade has another etcd. containerd shows an image's layers
# only through a container or a mount, so without a container of the image there is no answer.
# shellcheck disable=SC2086 # some variables hold several words, and are split on purpose
: from find_tool.sh "${described-}" "${labels-}" beside_process etcd_containers is_static layers_of may_be
: from find_tool.sh of_crio_image of_docker_image
: from try_flags.sh try_flags

image=$1 program=$2
shift 2
of_its_container() {
  may_be containerd || return 0
  for id in $(etcd_containers | grep -F " $image " | cut -d ' ' -f 1); do
    layers_of "$id" && return
  done
}
of_its_process() {
  for id in $(crictl ps -q --state Running $labels 2> /dev/null); do
    is_static "$id" || continue
    case $described in *"mage\": \"$image\""*) beside_process "$id" ;; esac
  done
}
for search in of_its_container of_its_process of_crio_image of_docker_image; do
  for directory in $($search); do
    case $directory/etcd in */"${program#/}") ;; *) continue ;; esac
    # The uppermost layer counts. From here, a link may lead to a program of the host.
    [ ! -L "$directory/etcd" ] || break
    [ -e "$directory/etcd" ] || continue
    try_flags "$directory/etcd" "$@"
    exit 0
  done
done
