# Stands in for ss, and lists the TCP sockets of the host's address from the kernel's table.
#
# The real ss would show those of the whole machine, and containers often lack it. This one knows -l, -p, `state NAME`,
# and filters that join ports by `or`.

{
  case ${1-} in -*p*)
    while read -r _ pid; do
      { read -r name < "/proc/$pid/comm" && find "/proc/$pid/fd" -printf "open %l $name $pid %f\n"; } 2> /dev/null
    done < "$RUNBOOK_HOST_ROOT/run/runbook-lab/containers/pids.txt" ;;
  esac
} | awk -v own="$ADDRESS" -v asked="$*" '
  function number(hex,  n, i) {
    for (i = 1; i <= length(hex); i++) n = n * 16 + index("0123456789ABCDEF", substr(hex, i, 1)) - 1
    return n
  }
  function ip(end) {
    return number(substr(end, 7, 2)) "." number(substr(end, 5, 2)) "." number(substr(end, 3, 2)) "." number(substr(end, 1, 2))
  }
  function port(end) { return number(substr(end, 10)) }
  BEGIN {
    if (asked ~ /^-[A-Za-z]*l|state listening/) wanted["0A"] = "LISTEN"
    if (asked ~ /state established/) wanted["01"] = "ESTAB"
    states = gsub(/state/, "", asked)
    asked = asked " "
  }
  $1 == "open" { users[$2] = "users:((\"" $3 "\",pid=" $4 ",fd=" $5 "))"; next }
  !($4 in wanted) || ip($2) != own && ip($3) != own { next }
  asked ~ /port/ && !index(asked, "sport = :" port($2) " ") && !index(asked, "dport = :" port($3) " ") { next }
  {
    if (states != 1) printf "%s ", wanted[$4]
    print 0, 0, ip($2) ":" port($2), ip($3) ":" (port($3) ? port($3) : "*"), users["socket:[" $10 "]"]
  }' - /proc/net/tcp
