# Tests whether the API server can read the Secrets, and prints only the known parts of its error.
#
# Arguments: a regular expression, then a kubectl command that lists Secrets. The Secrets stay on the host, and so does
# an error that may quote one.

pattern=$1
shift
said=$("$@" 2>&1 > /dev/null) && exit
printf '%s\n' "$said" | grep -aoE -- "$pattern" | head -n 3
exit 1
