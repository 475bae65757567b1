# Finds etcdctl or etcdutl on the host or in etcd's container image, and runs it.
#
# Arguments: etcdctl or etcdutl, the kubelet's directory, the client port of the host's member or "", then the command,
# which begins with the plan's name for the tool.
#
# Without arguments for the tool, it prints where a fitting one is. That line may follow the plan's name in later calls,
# and spares the search while the tool is still there. Below /proc, the process must also still be the same.
#
# etcdctl dials a closed port again and again until its time is over. So it then gets only a moment, which is enough for
# its own errors, such as an unreadable certificate.
#
# If the image's etcdctl does not run on the host, it runs in the container. It does not start if a variable there sets
# the same option as a flag.
# shellcheck disable=SC2086 # some variables hold several words, and are split on purpose
: from find_tool.sh "${running-}" "${runtime_code-}" "${unfit-}" any_image ask_runtime choose
: for find_tool.sh "${manifests-}"

name=$1
manifests=$2
port=$3
planned=$4
own=${planned%%[[:cntrl:]]*}
known=${planned#"$own"}
shift 4
tool_with_birth() {
  pid=${tool#/proc/} status=
  [ "$pid" = "$tool" ] || { read -r status < "/proc/${pid%%/*}/stat"; } 2> /dev/null
  set -- ${status##*) }
  printf '%s:%s' "${20:-}" "$tool"
}
find_it() {
  tool=${known#*:}
  if [ -x "$tool" ] && [ "$(tool_with_birth)" = "${known#?}" ]; then return 0; fi
  [ "$name" != etcdctl ] || any_image
  choose "$name" "$own"
}
[ $# != 0 ] || { find_it && [ -z "$unfit" ] && tool_with_birth; exit 0; }
case $* in *' --help' | *' version') port= ;; esac # these dial nothing
if find_it; then
  if [ -n "$port" ] && open=$(ss -Hltn sport = ":$port" 2> /dev/null) && [ -z "$open" ]; then
    "$tool" "$@" --dial-timeout=500ms --command-timeout=500ms && exit
    code=$?
    echo "connection refused: nothing listens on port $port" >&2
    exit "$code"
  fi
  exec "$tool" "$@"
fi
id=
[ "$name" != etcdctl ] || { ask_runtime; id=${running%%[[:space:]]*}; }
# crictl ends with 1 if the runtime is stopped. If crictl has crashed, it is unknown whether the host has the tool.
case $runtime_code in
  '' | 0 | 1 | 126 | 127) ;;
  *) echo "crictl failed on the host, so $name could not be found" >&2; exit "$runtime_code" ;;
esac
[ -n "$id" ] || { echo "$name was found neither on this host nor in the image of its etcd container" >&2; exit 127; }
set -- etcdctl "$@"
variables='{{range .info.runtimeSpec.process.env}}{{println .}}{{end}}'
if crictl inspect -o go-template --template "$variables" "$id" 2> /dev/null | grep -v '^ETCDCTL_API=' |
  grep -q '^ETCDCTL_'; then
  crictl exec "$id" env > /dev/null 2>&1 ||
    { echo "the etcd container sets ETCDCTL_... variables, and has no program to unset them" >&2; exit 127; }
  set -- env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
fi
exec crictl exec "$id" "$@"
