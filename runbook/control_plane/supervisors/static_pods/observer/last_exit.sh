# Prints the errors in the log of a container that has ended.
#
# Arguments: the container's ID, and the path of its log. Read-only. crictl is slow to start, and would only read the same
# file. So it is needed only without that file, and for Docker's format.
# shellcheck disable=SC2016 # awk expands its own $
: from must.sh must
: from telling.sh telling

container=$1
log=$2
# The runtime writes a time, a stream and a tag before each line. P marks a part of a long line.
without_prefixes() {
  must awk '{ end = "\n" }
    /^[^ ]+ std(out|err) [FP]( |$)/ { if ($3 == "P") end = ""; sub(/^[^ ]+ [^ ]+ [FP] ?/, "") }
    { printf "%s%s", $0, end }'
}
first=
[ ! -f "$log" ] || read -r first 2> /dev/null < "$log"
case $first in
  '' | '{"log":'*) crictl --timeout 8s logs --tail 5000 "$container" 2>&1 ;;
  *) tail -n 5000 -- "$log" 2> /dev/null | without_prefixes ;;
esac | telling
