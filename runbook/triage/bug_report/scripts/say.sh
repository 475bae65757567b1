# Defines `say COMMAND...`, which prints a command and the end of its output, within a time limit.
#
# Arguments: seconds for each command, bytes of each; the rest is for the script that follows.
: from must.sh must no_answer
: for bug_report/questions.py "${worst-}"

limit=$1 cap=$2
shift 2
LC_ALL=C
export LC_ALL
worst=0
NL='
'
# keep BYTES COMMAND...: the end of what it prints; its exit code is then in $code
keep() {
  room=$1
  shift
  body=$({ timeout -k 1 "$limit" "$@" 2>&1; printf '\n%s' "$?"; } | must tail -c "$((room + 5))")
  code=${body##*"$NL"}
  body=${body%"$NL"*}
  if [ "${#body}" -gt "$room" ]; then
    printf '[cut: only the last %s bytes are kept]\n' "$room"
    case $body in
      *"$NL"*) body=${body#*"$NL"} ;;
      *) body='[one line, longer than that: left out]' ;;
    esac
  fi
  [ -n "$body" ] || body='[no output]'
  printf '%s\n' "${body%"$NL"}"
  [ "$code" = 0 ] || { printf '[exit code %s]\n' "$code"; worst=$code; }
}
say() {
  printf '\n$ %s\n' "$*"
  keep "$cap" "$@"
}
by_age() { ls -1t "$@" 2> /dev/null || case $? in 1 | 2 | 141) ;; *) no_answer ls ;; esac; }
have() { command -v "$1" > /dev/null 2>&1; }
