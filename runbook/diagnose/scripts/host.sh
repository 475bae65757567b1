# Prints the host's system, user, uptime and memory.
# shellcheck disable=SC2034 # the end of each script reads `worst`

say uname -a
say id
say cat /etc/os-release
say uptime
say free -m
worst=0
