# Prints the bytes that identify the kind of a file, and whether its beginning is binary.
#
# The caller sets `f` to the file's path.
: from snapshot_checksums.sh "${f-}"

bytes() { od -A n -v -t x1 "$@" 2> /dev/null | tr -d ' \n'; }
echo "magic $(bytes -j 16 -N 4 -- "$f")"
echo "first $(bytes -N 8 -- "$f")"
echo "tar $(bytes -j 257 -N 5 -- "$f")"
echo "binary $(head -c 4096 -- "$f" | LC_ALL=C tr -d '\t\n\f\r\033\040-\176\200-\377' | head -c 1 | wc -c)"
