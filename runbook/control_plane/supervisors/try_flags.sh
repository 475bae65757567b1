# Defines `try_flags PROGRAM FLAG...`, which lets etcd parse a command line without starting a server.
#
# Read-only. It prints `accepted`, or `refused` and etcd's error. It fails without a word if the program is not etcd
# itself, or gives no answer.
#
# With `--version`, etcd ends after it has parsed the flags, before it reads any variable or file. Only another
# `--version` could undo that, so none is passed on. A script, or a link to another program, may ignore its arguments and
# start a server, and is never called. Nor is a compiled wrapper, which lacks the text that `--version` prints.

try_flags() {
  binary=$1 target=$1
  [ ! -L "$binary" ] || target=$(readlink -f -- "$binary")
  case ${target##*/} in etcd*) ;; *) return 1 ;; esac
  [ -f "$binary" ] && [ "$(head -c 4 -- "$binary" | tr -d '\0\177')" = ELF ] || return 1
  LC_ALL=C grep -qzF 'etcd Version: ' -- "$binary" || return 1
  shift
  for flag; do
    shift
    case $flag in -version=* | --version=*) ;; *) set -- "$@" "$flag" ;; esac
  done
  output=$(timeout -s KILL "$((5 * ${RUNBOOK_TIME_SCALE:-1}))" env -i "$binary" --version "$@" 2>&1 < /dev/null)
  case $?:$output in
    0:*'etcd Version: '*) echo accepted ;;
    2:*Usage:*) printf 'refused\n%s' "${output%%Usage:*}" ;;
    *) return 1 ;;
  esac
}
