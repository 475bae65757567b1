# Prints the HTTPS proxy of a login or a process, if it has one, and runs a kubectl command through that proxy.
#
# Arguments: `login` and a user, or `process` and a name; then a kubectl command. The proxy's password stays on the
# host.
#
# A login's files are searched, never run. So only plain assignments count, and none if one of them needs a shell.

kind=$1 name=$2
shift 2
if [ "$kind" = process ]; then
  pid=$(pgrep -o -x "$name") || exit 0
  grep -qsiz '^https_proxy=' "/proc/$pid/environ" || { [ $? -le 2 ]; exit; }
  lines=$(tr '\0' '\n' < "/proc/$pid/environ" | grep -iE '^(https|no)_proxy=' | sed 's/^/its environment:/')
else
  home=$(getent passwd "$name" | cut -d: -f6)
  lines=$(grep -sHiE '^((export +)?https_proxy=|[^#]*no_proxy|unset .*https_proxy)' /etc/environment /etc/profile \
    /etc/profile.d/*.sh /etc/bash.bashrc /etc/bashrc "$home/.profile" "$home/.bash_profile" "$home/.bashrc" |
    sed -E "s/:export +/:/; s/[\"']//g; s/ +#.*//; s/, +/,/g; s/ +\$//")
  case $lines in '' | *['$`{; ']*) exit 0 ;; esac
fi
# Go prefers the name in upper case.
line_of() { printf '%s\n' "$lines" | grep ":$1=." || printf '%s\n' "$lines" | grep -i ":$1="; }
set_in=$(line_of HTTPS_PROXY | tail -n 1) except=$(line_of NO_PROXY | tail -n 1)
proxy=${set_in#*=}
[ -n "$proxy" ] || exit 0
printf '%s\n' "${set_in%%:*}" "${proxy##*@}"
HTTPS_PROXY=$proxy NO_PROXY=${except#*=} "$@" > /dev/null
