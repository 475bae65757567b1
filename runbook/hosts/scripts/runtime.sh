# Finds the kubelet's container runtime, and exports its endpoint for crictl and ctr.
#
# Exports the endpoint that the kubelet has at its next start, for crictl and ctr, and the runtime's unit as
# KUBELET_RUNTIME. If the kubelet names none, crictl's own settings count. Sets `news` to the endpoint unless crictl tries
# that one first. Read-only. It follows setting.sh, runs in each new shell, and so starts no program.
#
# A flag overrides the drop-ins of --config-dir, which override --config. kubeadm copies instance-config.yaml into that file.
# systemd reads a unit's drop-ins in the order of their names, and of equal names only that in the first directory.
# shellcheck disable=SC3012,SC2162,SC2086,SC2016 # `read` joins continued lines; words are split on purpose
: from setting.sh setting
: for prelude.sh "${news-}"

assign() {
  for word; do
    case ${word%%=*} in '' | "$word" | *[!A-Z0-9_]*) variables="$variables $word" ;; *) variables="$variables;$word" ;; esac
  done
}
read_kubelet_files() {
  set -f
  for file; do
    if [ ! -f "$file" ] || [ ! -r "$file" ]; then continue; fi
    while IFS=' 	' read line || [ -n "$line" ]; do
      case $line in
        ExecStart=*) start=${line#*=} ;;
        EnvironmentFile=*) files="$files /${line#*/}" ;;
        Environment=*) assign ${line#*=} ;;
        [A-Z][A-Z_]* | -*) assign $line ;;
      esac
    done < "$file"
  done
}
read_unit_files() {
  read_kubelet_files /usr/lib/systemd/system/kubelet.service /etc/systemd/system/kubelet.service
  last=
  for _; do
    next=
    for entry; do
      if [ "${entry##*/}" \> "$last" ] && { [ -z "$next" ] || [ "${next##*/}" \> "${entry##*/}" ]; }; then next=$entry; fi
    done
    [ -n "$next" ] || break
    read_kubelet_files "$next"
    last=${next##*/}
  done
}
drop_ins() {
  for entry in "$1"/*; do
    case $entry in *.conf) setting containerRuntimeEndpoint "$entry" ;; *) [ -L "$entry" ] || [ ! -d "$entry" ] || drop_ins "$entry" ;; esac
  done
}
start='$KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS' files=/var/lib/kubelet/kubeadm-flags.env config=/var/lib/kubelet/config.yaml
variables='' flags='' flag='' more='' value='' news='' IFS=" 	\"'{}"
read_unit_files /etc/systemd/system/kubelet.service.d/*.conf /run/systemd/system/kubelet.service.d/*.conf \
  /usr/lib/systemd/system/kubelet.service.d/*.conf
read_kubelet_files $files
for word in $start; do
  word=${word#\$} word=${word%\$}
  case $variables in *";$word="*) word=${variables##*";$word="} ;; esac
  flags="$flags ${word%%;*}"
done
IFS=' ='
for word in $flags; do
  word=${word%[[:cntrl:]]}
  case $flag in --container-runtime-endpoint) value=$word ;; --config) config=$word ;; --config-dir) more=$word ;; esac
  flag=$word
done
unset IFS
set +f
if [ -z "$value" ]; then
  setting containerRuntimeEndpoint /var/lib/kubelet/instance-config.yaml "$config"
  [ -z "$more" ] || drop_ins "$more"
fi
socket=${value#unix://}
case $socket in /*)
  export CONTAINER_RUNTIME_ENDPOINT="unix://$socket" IMAGE_SERVICE_ENDPOINT="unix://$socket"
  case ${socket##*/} in
    *crio*) export KUBELET_RUNTIME=crio ;;
    *docker*) export KUBELET_RUNTIME=cri-docker ;;
    *containerd*) export KUBELET_RUNTIME=containerd CONTAINERD_ADDRESS="$socket" ;;
  esac
  value=/run/containerd/containerd.sock
  setting runtime-endpoint /etc/crictl.yaml
  value=${value#unix://}
  [ "${socket#/var}" = "${value#/var}" ] || [ ${#socket} -gt 108 ] || news=unix://$socket
esac
