# Defines `fact NAME`, which prints one of the unit's properties in `facts`.
#
# Old versions of systemd print EnvironmentFiles without its s.
# shellcheck disable=SC2154

fact() (
  set -f
  IFS='
'
  for line in $facts; do
    case $line in "$1="* | "$1s="*) printf '%s\n' "${line#*=}" ;; esac
  done
)
