# Prints the kubelet's version, flags and configuration file, and the container runtimes that are installed.
#
# The flags are those of its next start, and the file is in base64. It also prints the runtime that the kubelet names.
# Read-only. The kubelet and containerd are slow to start. With the argument `start`, it prints only what decides whether
# the kubelet starts: its version only if swap is on, and nothing about containerd's cgroup driver.
# shellcheck disable=SC2016 # the `$` in single quotes is not meant for this shell
: from kubelet_settings.sh "${flags-}" "${other_units-}" "${program-}" config_text kubelet_config read_unit
: from must.sh must

scope=$1
needs_version() { [ "$scope" != start ] || { read -r _ && read -r _; } 2> /dev/null < /proc/swaps; }
read_unit crio.service cri-docker.service cri-dockerd.service docker.service containerd.service
# A script may ignore the option, and start a second kubelet.
if needs_version && [ "${program##*/}" = kubelet ] && [ "$(head -c 4 -- "$program" 2> /dev/null | tail -c 3)" = ELF ]; then
  echo "version $(timeout 5 "$program" --version 2> /dev/null)"
fi
printf '%s\n' "$flags"
config=$(kubelet_config)
echo "file $config"
[ ! -f "$config" ] || echo "text $(config_text "$config")"
printf '%s\n' "$other_units" |
  must awk -F = '$1 == "Id" { id = $2 } $1 == "LoadState" { state = $2 }
    id && state { if (state != "not-found") print "runtime", id; id = state = "" }'
echo "named ${KUBELET_RUNTIME-}.service"
[ "${KUBELET_RUNTIME-}" != cri-docker ] || echo "named cri-dockerd.service"
! grep -q -s -x kubelet /proc/[0-9]*/comm || echo process
[ "$scope" != start ] || exit 0
# From containerd 2 on, the kubelet takes the runtime's cgroup driver. With cgroup v1, two drivers get along.
if [ -e /sys/fs/cgroup/cgroup.controllers ] && timeout 5 containerd --version 2> /dev/null | grep -q -E ' v?1\.'; then
  if dump=$(timeout 5 containerd config dump 2> /dev/null); then
    printf '%s\n' "$dump" | grep -q -i -E 'Systemd_?Cgroup *= *true' || echo cgroupfs
  fi
fi
