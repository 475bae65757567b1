# Prints the bytes that identify the kind of a file, and whether its beginning is binary.
#
# The caller sets `f` to the file's path.
: from snapshot_checksums.sh "${f-}"

bytes() { od -A n -v -t x1 "$@" 2> /dev/null | tr -d ' \n'; }
echo "magic $(bytes -j 16 -N 4 -- "$f")"
first=$(bytes -N 8 -- "$f")
# These files begin with `-----BEG`, `age-encr` or `U2FsdGVk`. The rest of the header shows whether they are encrypted.
case $first in
    2d2d2d2d2d424547 | 6167652d656e6372 | 553246736447566b) first=$(bytes -N 24 -- "$f") ;;
esac
echo "first $first"
echo "tar $(bytes -j 257 -N 5 -- "$f")"
echo "binary $(head -c 4096 -- "$f" | LC_ALL=C tr -d '\t\n\f\r\033\040-\176\200-\377' | head -c 1 | wc -c)"
