# Argument: a manifest. Prints it.

set -u
head -c 1048576 -- "$1"
