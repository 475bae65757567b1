# Defines `must PROGRAM...` and `no_answer PROGRAM`, which end the whole script with 70, even from inside a pipeline, a
# substitution or a condition.
#
# There, a shell ignores a failure, and the missing output would read as "nothing there". The rest of that one pipeline
# still runs, so it must change nothing. A reader that has had enough is no failure (141). Between two substitutions of
# one command, bash 5.2 drops a trap that lacks the `)`. Other shells never get that far.
# shellcheck disable=SC1089

exec 7>&2
trap 'exit 70
)' USR1
no_answer() { echo "$1 failed on the host" >&7; kill -s USR1 "$$" 2>/dev/null; exit 70; }
must() { "$@" || case $1:$? in grep:1 | mountpoint:1 | mountpoint:32) return 1 ;; *:141) ;; *) no_answer "$1" ;; esac; }
