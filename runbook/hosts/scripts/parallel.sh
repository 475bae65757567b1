# Defines `parallel NUMBER COMMAND...`, one stage of a pipeline of read-only commands that all run at once.
#
# Descriptor 5 is the script's output. A stage keeps its output in memory, because a question may write no file, and
# prints it when the stage before has sent a line. A stage that dies sends none, so no answer takes the place of
# another.
: from cipher.sh encrypted
: from prelude.sh frame

exec 5>&1
parallel() {
  number=$1
  shift
  err=$({
    out=$({ "$@" 5>&- 6>&- < /dev/null; echo ".$?"; } 2>&6) && read -r _ || exit
    encrypted "" printf '%s' "${out%.*}" >&5 || exit
    echo ".${out##*.}"
  } 6>&1) || exit
  printf '%s' "${err%.*}" >&2
  frame "$number" "${err##*.}" >&5
  echo
}
