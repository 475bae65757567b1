# Defines `find_places PATTERN...`, which prints the matching directories and links without waiting for a hung mount.
#
# It prints `slow PATH` for each place that does not answer, and looks at nothing below that place. The shell itself
# would wait for ever, even in `[ -d PATH ]`. So a pattern is expanded one wildcard at a time, and each path is asked
# first. Paths with control characters are left out.

# Argument: seconds. Reads paths, and fails if their file systems have not all answered by then. `stat -f` always asks
# the server. KILL ends `timeout` too, so nothing waits for a process that cannot be killed.
paths_answer() {
  { timeout -s KILL "$(($1 * ${RUNBOOK_TIME_SCALE:-1}))" xargs -r -d '\n' stat -f --; } > /dev/null 2>&1 7>&-
  [ $? != 137 ]
}

# Argument: paths, one in a line. Prints those that do not answer.
list_silent_paths() {
  printf '%s\n' "$1" | paths_answer 2 && return
  for asked_path in $1; do
    { printf '%s\n' "$asked_path" | paths_answer 3 || printf '%s\n' "$asked_path"; } &
  done
  wait
}

# Arguments: a path, and the rest of its pattern. Prints both with a tab between, cut before the next wildcard's name.
cut_before_wildcard() {
  literal=$2
  case $literal in *[*?]*) literal=${literal%%[*?]*} literal=${literal%/*} ;; esac
  case $1$literal in *[[:cntrl:]]*) ;; *) printf '%s\t%s\n' "$1$literal" "${2#"$literal"}" ;; esac
}

find_places() (
  set -f
  separator=$(printf '\t')
  IFS='
'
  waiting=$(for pattern; do cut_before_wildcard '' "$pattern"; done)
  while [ -n "$waiting" ]; do
    silent=$(list_silent_paths "$(printf '%s\n' "$waiting" | cut -f 1 | sort -u)")
    for path in $silent; do printf 'slow %s\n' "$path"; done
    # The substitution collects what needs another round, and the results pass it on descriptor 8.
    { waiting=$(for line in $waiting; do
      path=${line%%"$separator"*} rest=${line#*"$separator"}
      case $IFS$silent$IFS in *"$IFS${path:-/}$IFS"*) continue ;; esac
      if [ -z "$rest" ]; then
        if [ -d "$path" ] || [ -L "$path" ]; then printf '%s\n' "$path" >&8; fi
      elif [ -d "$path/" ]; then
        name=${rest#/} name=${name%%/*}
        set +f
        for match in "$path"/$name; do cut_before_wildcard "$match" "${rest#/"$name"}"; done
        set -f
      fi
    done); } 8>&1
  done
)
