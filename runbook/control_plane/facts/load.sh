# Prints the number of cores, the load average and the kernel's pressure figures.
#
# Read-only. It starts no program, because the host may be overloaded.

cores=0
while read -r name _; do
  case $name in cpu[0-9]*) cores=$((cores + 1)) ;; esac
done < /proc/stat
echo "cores $cores"
read -r load _ < /proc/loadavg && echo "load $load"
for resource in cpu memory io; do
  { read -r _ recent _ < "/proc/pressure/$resource"; } 2> /dev/null && echo "$resource ${recent#avg10=}"
done
exit 0
