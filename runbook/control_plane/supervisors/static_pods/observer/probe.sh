# Prints the HTTP status of pods' probes, as the kubelet would get it.
#
# Arguments: pairs of an address and a URL at it. Read-only. The status is 0 without an answer, without curl, and for an
# address that is not the host's own, which is not asked. One curl sends all requests, because its start costs more than
# a request. Its time limit holds for each.
# shellcheck disable=SC2046 # the statuses are split into words

addresses=" 127.0.0.1/ ::1/ $(ip -o addr show 2> /dev/null)"
left=$# fates=
while [ "$left" -gt 1 ]; do
  address=$1
  url=$2
  case $addresses in
    *" $address/"*) fates="$fates asked" && set -- "$@" -o /dev/null --url "$url" ;;
    *) fates="$fates foreign" ;;
  esac
  shift 2
  left=$((left - 2))
done
[ $# = 0 ] || set -- $(curl -q -g -k -s --noproxy '*' --max-time 0.5 -w '%{http_code} ' "$@" 2> /dev/null)
for fate in $fates; do
  if [ "$fate" = asked ] && [ $# != 0 ]; then echo "$1" && shift; else echo 0; fi
done
