#!/bin/sh
# runbook with its own Python. A gzipped tar archive follows this script. The first start unpacks it into a cache.
# The interpreter finds its libraries by relative paths, so no library path is set that ssh or a tool could inherit.

fail() {
  echo "runbook: $*" >&2
  exit 2
}

# Nobody else may be able to put a program there. Under sudo, HOME may still be the user's.
# shellcheck disable=SC3065,SC3067 # every sh on Linux has -O and -k
is_private() {
  { [ -O "$parent" ] || { [ -k "$parent" ] && [ "$(stat -L -c %u "$parent")" = 0 ]; }; } &&
    [ -O "$cache" ] && [ "$(stat -c %A "$cache" | tr S -)" = drwx------ ]
}

is_unpacked() {
  [ -x "$cache/@ID@/bin/@PYTHON@" ] && is_private
}

# `test -x` fails on a file system with noexec. The directory gets its name last, so that it is whole after a crash.
unpack() (
  umask 022
  mkdir -m 700 "$cache" 2> /dev/null
  is_private && part=$(mktemp -d "$cache/part.XXXXXX" 2> /dev/null) || exit 1
  trap 'rm -rf "$part"' EXIT
  trap 'exit 130' HUP INT TERM
  touch "$part/probe" && chmod 700 "$part/probe" && [ -x "$part/probe" ] || exit 1
  [ "$(df -Pk "$part" | { read -r _ && read -r _ _ _ free _ && echo "$free"; })" -gt "$((megabytes * 1000))" ] || exit 1
  mkdir "$part/all" && archive | tar -xzof - -C "$part/all" || exit 1
  sync -f "$part" 2> /dev/null
  [ ! -e "$cache/@ID@" ] || is_unpacked || mv "$cache/@ID@" "$part/old"
  mv -T "$part/all" "$cache/@ID@" 2> /dev/null || is_unpacked
)

archive() {
  tail -n "+@LINES@" < "$0"
}

first_place() {
  own=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}
  for parent in "${RUNBOOK_UNPACK_DIR:-}" "$own" /var/cache /opt /run "${XDG_RUNTIME_DIR:-}" /var/tmp /tmp /dev/shm; do
    cache=$parent/runbook-unpacked-$user
    [ -n "$parent" ] || continue
    if "$1"; then
      echo "$cache/@ID@"
      return
    fi
    [ -z "${RUNBOOK_UNPACK_DIR:-}" ] || break
  done
  return 1
}

# At each start: machines of both kinds may share a home directory, and with it the cache.
check_architecture() {
  system="$(uname -sm)"
  [ "$system" != "Linux @MACHINE@" ] || return 0
  case $system in
    'Linux x86_64') instead='use dist/runbook' ;;
    'Linux aarch64') instead='use dist/runbook-arm64' ;;
    *) instead='install runbook with Python' ;;
  esac
  fail "this file is for Linux @MACHINE@; on $system, $instead"
}

check_machine() {
  case $(getconf GNU_LIBC_VERSION 2> /dev/null) in
    'glibc 2.'? | 'glibc 2.1'? | 'glibc 2.2'[0-7]) false ;;
    *) [ -e @LOADER@ ] ;;
  esac || fail "this file needs a 64-bit glibc 2.28 or newer; start it on another machine, and name this one with --host"
  for tool in tar gzip; do
    command -v "$tool" > /dev/null || fail "this file needs $tool to unpack itself: install the package $tool"
  done
  [ "$(archive | sha256sum)" = "@SUM@  -" ] || fail "$0 is cut short or damaged: copy it again"
}

# In a subshell, so that no variable of the user's environment is overwritten.
find_or_unpack() (
  user=$(id -u) megabytes=@ROOM@
  check_architecture
  first_place is_unpacked && exit
  check_machine
  # shellcheck disable=SC3067 # as above
  [ ! -O "${HOME:-}" ] || mkdir -m 700 "$HOME/.cache" 2> /dev/null
  first_place unpack ||
    fail "cannot unpack itself: set RUNBOOK_UNPACK_DIR to a directory of this user with $megabytes MB free, and without noexec"
)

runbook_unpacked=$(find_or_unpack) || exit
unset PYTHONHOME PYTHONPATH # they are meant for another Python
RUNBOOK_PROGRAM=$0 exec "$runbook_unpacked/bin/@PYTHON@" -I -m runbook "$@"
