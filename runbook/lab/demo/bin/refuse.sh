# Hides a program of the machine.
#
# The engine appends the system's directories to PATH, so leaving it out is not enough.

echo "${0##*/}: not found" >&2
exit 127
