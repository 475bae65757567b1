# Arguments: pairs of an address and a URL at it. Read-only. Prints the HTTP status of each, as the kubelet would get
# it; 0 without an answer, without curl, and for an address that is not the host's own, which is not asked.

while [ $# -gt 1 ]; do
  status=0
  if [ "$1" = 127.0.0.1 ] || [ "$1" = ::1 ] || ip -o addr show 2> /dev/null | grep -q -F " $1/"; then
    status=$(curl -q -g -k -s --noproxy '*' --max-time 0.5 -o /dev/null -w '%{http_code}' -- "$2" 2> /dev/null)
  fi
  echo "${status:-0}"
  shift 2
done
