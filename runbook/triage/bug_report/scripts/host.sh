# Prints the host's system, user, uptime and memory.
: from say.sh say
: for bug_report/questions.py "${worst-}"

say uname -a
say id
say cat /etc/os-release
say uptime
say free -m
worst=0
