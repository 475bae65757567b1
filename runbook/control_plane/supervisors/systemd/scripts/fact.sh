# Defines `fact NAME`, which prints one of the unit's properties in `facts`.
#
# Old versions of systemd print EnvironmentFiles without its s.
: from callers "${facts-}"

fact() (
  property=$1
  set -f
  IFS='
'
  for line in $facts; do
    case $line in "$property="* | "${property}s="*) printf '%s\n' "${line#*=}" ;; esac
  done
)
