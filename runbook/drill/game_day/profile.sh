# Defines the bash profile of every host of a game day.
#
# It reports to the referee through a file: records that end with a NUL.

# shellcheck shell=bash
_report() { printf '%s %s\0' "$1" "$2" >> /var/log/game-day; }

_clock() {
  local seconds=$(($(cut -d. -f1 /proc/uptime) - $(cut -d. -f1 /var/log/game-day-began)))
  printf '%02d:%02d' $((seconds / 60)) $((seconds % 60))
}

game() {
  local action=${1-help} node=${2-}
  case $action in
    noticed | decided) _report "$action" "${*:2}"; echo "Noted at $(_clock)." ;;
    boot | plug)
      grep -qxF -- "$node" /etc/game-day/nodes || { echo "Name one of: $(xargs < /etc/game-day/nodes)" >&2; return 2; }
      _report "$action" "$node"; echo "The data centre is on its way to $node." ;;
    help) cat /etc/game-day/briefing ;;
    *) echo "game has no command $action; type: game help" >&2; return 2 ;;
  esac
}

# Without a terminal. A command gets no standard input, or ssh would swallow the commands after it.
_read_commands() {
  local _line _command=
  trap 'kill 0' EXIT # a background job would keep the session open
  while IFS= read -r _line || [ -n "$_line" ]; do
    _command+=$_line
    if [[ $_line == *\\ || $(LC_ALL=C bash -n 2>&1 <<< "$_command") =~ end.of.file|unexpected.EOF ]]; then
      _command+=$'\n'
    elif [ -n "$_command" ]; then
      _report typed "$_command"
      printf '[%s] %s# %s\n' "$(_clock)" "$HOSTNAME" "$_command"
      eval "$_command" < /dev/null 2>&1 || echo "(exit code $?)"
      _command=
    fi
  done
}

export LANG=C.UTF-8
HISTCONTROL=
# shellcheck disable=SC2016 # the shell expands this before each command
PS0='$(_report typed "$(HISTTIMEFORMAT= history 1 | sed "1s/^ *[0-9]* *//")")'
PS1='[$(_clock)] \h:\w# '
