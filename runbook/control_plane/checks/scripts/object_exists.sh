# Prints `there` if a kubectl command finds its object, without printing the object.
#
# Arguments: the kubectl command. Its output may be a Secret, which never leaves the host, or even this shell.

if "$@" > /dev/null; then echo there; else exit 1; fi
