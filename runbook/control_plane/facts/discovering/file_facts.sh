# Prints the owner, mode, size and kind of each of the given paths.
#
# Prints one line each: numeric user and group, mode, their names, bytes, kind; ``-`` if missing.

export LC_ALL=C
for p in "$@"; do stat -L -c '%u %g %a %U %G %s %F' -- "$p" 2> /dev/null || echo -; done
:
