# Checks that a unit that this run has stopped was started again.
#
# Arguments: saved copies, unit. Read-only.

saved=$1
name=$2
if [ -e "$saved/.$name.held" ] && [ ! -e "$saved/.$name.retired" ]; then
  echo "this run has stopped $name, and not started it again"
  exit 1
fi
