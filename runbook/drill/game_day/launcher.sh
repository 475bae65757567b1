# Starts runbook on the desk of a game day.
#
# It runs this machine's Python and libraries, which the lab shares read-only.

shared=/opt/runbook-lab/shared
PYTHONPATH=$shared/own$(printf ':%s' "$shared"/libraries/*)
export PYTHONPATH LD_LIBRARY_PATH="$shared/python/lib"
exec "$(readlink /etc/game-day/python)" -P -m runbook "$@"
