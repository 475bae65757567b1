# Checks that a unit that this run has stopped was started again.
#
# Arguments: saved copies, unit. Read-only.

if [ -e "$1/.$2.held" ] && [ ! -e "$1/.$2.retired" ]; then
  echo "this run has stopped $2, and not started it again"
  exit 1
fi
