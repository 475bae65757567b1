# Prints the size of each of the given files, how much of it is used, and how well it compresses.
#
# Arguments: a limit in bytes, and words GUESS:FILE. For each file, print its size, the bytes before the zeros at its end
# (rounded up to 64 KiB), and their compressed size as far as the limit. etcd preallocates its files. GUESS is the second
# figure of an earlier answer, or 0; the search begins there.

set -u
limit=$1
shift
for word; do
  file=${word#*:} guess=$((${word%%:*} / 65536))
  size=$(stat -L -c %s -- "$file") || exit 1
  low=0 high=$(((size + 65535) / 65536))
  middle=$((guess > 0 && guess < high ? guess : high - 1))
  while [ "$low" -lt "$high" ]; do
    # A sector that cannot be read counts as data.
    first=$((middle * 65536)) end=$((high * 65536 < size ? high * 65536 : size))
    if cmp -s -n "$((end - first))" -- "$file" /dev/zero "$first"; then high=$middle; else low=$((middle + 1)); fi
    middle=$((high == guess ? high - 1 : (low + high) / 2))
  done 2> /dev/null
  used=$((high * 65536 < size ? high * 65536 : size))
  packed=0
  if [ "$limit" -gt 0 ]; then
    packed=$({ head -c "$used" -- "$file" | { gzip -1 || cat; } | head -c "$limit" | wc -c; } 2> /dev/null)
    limit=$((limit - packed))
  fi
  echo "$size $used $packed"
done
