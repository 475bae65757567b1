# Defines functions that find etcd's programs on the host or in etcd's container image, without changing anything.
#
# kubeadm installs neither etcdctl nor etcdutl, but etcd's image has them, and they are linked statically. A container's
# layers stay unpacked on the disk after it has exited, and the kubelet keeps the last exited container. So the programs
# are started where they lie, and nothing is mounted or copied. They run as root: only the kubelet's labels select the
# container, never a process name, and only of a static pod, whose UID has no dashes.
#
# The script that follows sets ``manifests``, the kubelet's directory. If that is empty, etcd has no image, and only
# the host's own programs count.
# shellcheck disable=SC2086 # some variables hold several words, and are split on purpose
: from callers "${manifests-}"
: from find_manifest.sh "${manifest_name-}" find_manifest
: from in_yaml.sh in_yaml
: from runtime_store.sh "${value-}" store_of
: for callers "${origin-}" "${tool-}" "${unfit-}"

labels='--label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name=etcd'
# A new machine's kubelet names no runtime yet. Since version 29, Docker keeps its images in containerd.
may_be() { [ "${KUBELET_RUNTIME:-$1}" = "$1" ]; }
case ${KUBELET_RUNTIME-} in crio) space= ;; cri-docker) space=moby ;; *) space=k8s.io ;; esac
containerd() { [ -n "$space" ] && ctr --connect-timeout 3s -n "$space" "$@" 2> /dev/null; }
# With a stopped runtime, each call of crictl tries to connect for seconds. So the first call decides whether there are
# any others. It sets ``running``, the IDs of etcd's running containers, and must not be made in a subshell.
runtime_code='' running=''
ask_runtime() {
  [ -z "$runtime_code" ] || return 0
  running=$(crictl ps -q --state Running $labels 2> /dev/null)
  runtime_code=$?
}
runtime() { [ "${runtime_code:-0}" = 0 ] && crictl "$@" 2> /dev/null; }
# kubectl is slow to start, so it is spared for a manifest with a single image, in kubeadm's layout. Fails for any other.
plain_image_of() {
  [ -f "$1" ] && awk '/^[^ #]/ { section = $0 } /^  [^ #-]/ { field = $0 }
    NR == at + 1 && !/^    [a-z]/ && at { is_odd = 1 }
    /image["\047]? *:/ { is_odd = is_odd || at || section field != "spec:  containers:"; at = NR; line = $0; image = $2 }
    END { if (is_odd || line !~ "^    image: [a-z0-9][A-Za-z0-9./:@_-]*[A-Za-z0-9]$") exit 1; print image }' 2> /dev/null < "$1"
}
images_of_manifest() {
  find_manifest "$manifests" etcd.yaml ""
  for manifest in "$manifests/$manifest_name" "$manifests/.$manifest_name.fenced"; do
    plain_image_of "$manifest" && return
    in_yaml "$manifest" '{{range .spec.containers}}{{println .image}}{{end}}' && return
  done
}
# The host of an external etcd may have no kubectl. There, the image is that of the newest container.
image_of_container() {
  for id in $(runtime ps -a -q $labels); do
    is_static "$id" && crictl inspect -o go-template --template '{{.status.image.image}}' "$id" 2> /dev/null && return
  done
}
images() { images_of_manifest || image_of_container; }
image='' series='' is_image_read='' directories='' searched=''
# Sets ``image`` and ``series``. That may start kubectl, so this is called only where the image decides something.
read_image() {
  [ -n "$manifests" ] && [ -z "$is_image_read" ] || return 0
  is_image_read=yes
  image=$(images_of_manifest) || { ask_runtime; image=$(image_of_container); }
  case $image in *[[:cntrl:]]*) image=$(printf '%s\n' "$image" | grep -m 1 etcd) ;; *etcd*) ;; *) image= ;; esac
  series=$(printf '%s\n' "${image%%@*}" | sed -n -E 's/.*:v?([0-9]+\.[0-9]+)\.[^:/]*$/\1/p')
}
# Spares ``read_image`` for etcdctl: every etcdctl since 3.5 can ask every member.
any_image() { series=3 is_image_read=yes; }
in_layers() { while read -r layer; do printf '%s\n' "$layer/usr/local/bin" "$layer/opt/bitnami/etcd/bin"; done; }
etcd_containers() {
  filter='labels."io.kubernetes.pod.namespace"==kube-system,labels."io.kubernetes.container.name"==etcd'
  containerd containers list "$filter"',labels."io.kubernetes.pod.uid"~="^[0-9a-f]{32}$"' | tail -n +2
}
layers_of() {
  layered_container=$1
  lower=$(containerd snapshots mounts / "$layered_container" | sed -n 's/.*lowerdir=\([^, ]*\).*/\1/p')
  [ -n "$lower" ] && printf '%s\n' "$lower" | tr : '\n' | in_layers
}
have_one_image() {
  read -r _ first_image _
  while read -r _ other_image _; do [ "$other_image" = "$first_image" ] || return 1; done
}
of_containerd() {
  may_be containerd || return 0
  rows=$(etcd_containers)
  [ -n "$rows" ] || return 0
  # The manifest's image first: a container from before an upgrade may still exist.
  printf '%s\n' "$rows" | have_one_image || read_image
  for id in $({ printf '%s\n' "$rows" | grep -F " $image "; printf '%s\n' "$rows"; } | cut -d ' ' -f 1); do
    layers_of "$id" && return
  done
}
is_static() {
  static_candidate=$1
  described=$(crictl inspect -o json "$static_candidate" 2> /dev/null) || return 1
  printf '%s\n' "$described" | grep -Eq '^ *"io.kubernetes.pod.uid": *"[0-9a-f]+-'
  [ $? = 1 ]
}
beside_process() {
  running_container=$1
  pid=$(crictl inspect -o go-template --template '{{.info.pid}}' "$running_container" 2> /dev/null)
  exe=$(readlink "/proc/$pid/exe") && printf '%s\n' "/proc/$pid/root${exe%/*}"
}
of_running() {
  for id in $running; do
    is_static "$id" || continue
    beside_process "$id"
  done
}
# Argument: a layer of CRI-O. Its file ``lower`` lists those below it, relative to the directory of all layers.
below() { [ -f "$1/lower" ] && for link in $(tr : ' ' < "$1/lower"); do printf '%s\n' "${1%/*}/$link"; done | in_layers; }
of_crio() {
  may_be crio || return 0
  for id in $(runtime ps -a -q $labels); do
    is_static "$id" || continue
    case $described in */merged*) ;; *) continue ;; esac
    root=$(crictl inspect -o go-template --template '{{.info.runtimeSpec.root.path}}' "$id" 2> /dev/null)
    case $root in /*/merged) ;; *) continue ;; esac
    below "${root%/*}" && return
  done
}
# CRI-O removes all containers after a reboot. Its list of images names the top layer of each.
of_crio_image() {
  may_be crio && store_of crio && [ -f "$value/overlay-images/images.json" ] || return 0
  named=${image:-$(images | grep -m 1 etcd)}
  [ -n "$named" ] || return 0
  id=$(runtime inspecti -o go-template --template '{{.status.id}}' "$named")
  top=$(sed 's/"names-history":[^]]*]//g; s/{"id":/\n/g' "$value/overlay-images/images.json" | grep -F -m 1 "\"${id:-$named}\"" |
    sed -n 's/.*"layer":"\([0-9a-f]*\)".*/\1/p')
  [ -z "$top" ] || { printf '%s\n' "$value/overlay/$top/diff" | in_layers; below "$value/overlay/$top"; }
}
of_docker_image() {
  [ "$space" = moby ] || { may_be cri-docker && [ -S /run/cri-dockerd.sock ]; } || return 0
  timeout 10 docker -H unix:///var/run/docker.sock image inspect -f '{{.GraphDriver.Data.UpperDir}}:{{index .GraphDriver.Data "LowerDir"}}' \
    -- "${image:-$(images | grep -m 1 etcd)}" 2> /dev/null | tr : '\n' | grep '^/' | in_layers
}
search_image() {
  [ -n "$manifests" ] && [ -z "$searched" ] || return 0
  searched=yes
  directories=$(of_containerd)
  [ -z "$directories" ] || return 0
  ask_runtime
  for search in of_running of_crio_image of_docker_image of_crio; do
    directories=$($search)
    [ -z "$directories" ] || break
  done
}
# Arguments: name, path. Succeeds if the program runs on this host.
runs() {
  runs_name=$1
  runs_path=$2
  case $runs_name in etcd) word=--version ;; *) word=version ;; esac
  version=$(env -i GOMAXPROCS=1 "$runs_path" "$word" 2> /dev/null < /dev/null | sed -n 's/^etcd[ctlu]* [Vv]ersion: v\{0,1\}//p')
  tool=$runs_path
  [ -n "$version" ]
}
in_image() {
  image_program=$1
  search_image
  origin=image
  for directory in $directories; do
    if [ -f "$directory/$image_program" ] && runs "$image_program" "$directory/$image_program"; then return 0; fi
  done
  return 1
}
# A path in the plan is somebody's choice, and is left to the checks. etcdutl has --bump-revision since 3.5.10.
fitting() {
  fitting_name=$1
  fitting_path=$2
  origin=host
  path=$(command -v -- "$fitting_path") || return 1
  runs "$fitting_name" "$path"
  case $fitting_path in /*) return 0 ;; esac
  [ -n "$manifests" ] || return 0
  read_image
  case $series:$version in 3:3.[0-4].*) return 1 ;; esac
  case $version in 3.5.[0-9]) return 1 ;; "${series:-none}".*) ;; *) return 1 ;; esac
}
# Arguments: etcdctl or etcdutl, and the plan's name or path for it. Sets ``tool``, ``origin`` and ``version``.
# Kubernetes' images of etcd 3.5 have no etcdutl, but etcdctl 3.5 has the same commands for snapshots. A tool of the
# host that does not fit is the last choice, and sets ``unfit``: the checks then say what is wrong with it.
choose() {
  wanted_tool=$1
  planned_path=$2
  unfit=
  if fitting "$wanted_tool" "$planned_path" || in_image "$wanted_tool"; then return 0; fi
  if [ "$wanted_tool" = etcdutl ] && { in_image etcdctl || fitting etcdctl etcdctl; }; then
    case $version in 3.5.*) return 0 ;; esac
  fi
  origin=host unfit=yes
  path=$(command -v -- "$planned_path") || return 1
  runs "$wanted_tool" "$path" || :
}
# Succeeds if the image's tag says that its tools fit. Only then may the checks leave a host's own unjudged.
promising() {
  read_image
  [ -n "$series" ] && case ${image%%@*} in *:3.5.[0-9] | *:v3.5.[0-9] | *3.5.[0-9]-*) false ;; esac
}
# Succeeds if containerd has the image, but no container of it. Only a run may mount the image.
unopened() {
  search_image
  [ -z "$directories" ] && read_image && [ -n "$image" ] && [ -n "$(containerd images list -q "name==\"$image\"")" ]
}
