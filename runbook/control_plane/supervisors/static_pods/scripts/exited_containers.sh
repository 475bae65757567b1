# Prints how the newest exited containers of the host ended, and the ends of their logs.
#
# No arguments. Read-only. Each container begins with the line "---- container", and the newest one comes first.

set -u
for id in $(crictl ps -a -q --state exited | head -n 20); do
  printf '\n---- container\n'
  crictl inspect -o json "$id"
  echo ----
  crictl logs --tail 100 "$id" 2>&1 | tail -c 16384
done
