# Tries to open a TCP connection to each of the given hosts and ports, and prints the outcome.
#
# Arguments: timeout in seconds, then pairs of host and port. Prints for each pair: bash's exit code (124: no answer in
# time), host, port, and bash's message in English.
#
# Silence counts only if bash has started. A slow host gets another attempt with twice the time, until the limit of the
# whole command ends it.
# shellcheck disable=SC2016  # bash expands $0 and $1
: from must.sh no_answer

export LC_ALL=C
command -v bash > /dev/null || { echo none; exit 0; }
patience=$1
shift
while [ $# -gt 1 ]; do
  host=$1
  port=$2
  {
    while :; do
      said=$(timeout "$patience" bash -c 'echo started; exec 3<> "/dev/tcp/$0/$1"' "$host" "$port" 2>&1)
      code=$?
      case $code:$said in
        0:* | 1:*started* | 124:*started* | 143:*started*) break ;;
        124:* | 143:*) patience=$((2 * patience)) ;;
        *) no_answer bash ;;
      esac
    done
    said=${said#*started}
    printf '%s %s %s %s\n' "$code" "$host" "$port" "${said##*[[:cntrl:]]}"
  } &
  shift 2
done
wait
