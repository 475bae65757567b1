# Defines `etcdctl_failed CODE OUTPUT`, which reports an etcdctl that has not succeeded.
#
# It prints the line `failed CODE OUTPUT`, and runbook decides whether that is an answer. A crash says nothing about the
# member, and ends the whole script. A signal is a crash, and so is the exit code 2 without an error of etcdctl's own:
# Go ends with 2 if it gets no memory or no thread.
# shellcheck disable=SC2086 # the output is split into words, so that it fits on one line
: from must.sh no_answer

etcdctl_failed() {
  failed_code=$1 failed_output=$2
  [ "$failed_code" -le 128 ] || no_answer etcdctl
  case $failed_code:$failed_output in
    2:*'Error: '*) ;;
    2:*) no_answer etcdctl ;;
  esac
  printf 'failed %s %.3000s\n' "$failed_code" "$(printf '%s ' $failed_output)"
}
