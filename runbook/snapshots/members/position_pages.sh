# Prints the few pages of an etcd database that show its revision and its members.
#
# Argument: a database. It prints the file's size, and then each page's offset and hex. All pages are of one commit;
# over a slow line, a running etcd would reuse them between two questions. format/bolt.py has the layout. A commit
# overwrites the older of the two meta pages, so that one shows whether there was one meanwhile.

set -u
database=$1
stat -L -c %s -- "$database" || exit 1
DATABASE=$database awk '
function fetch(at, count,    command, line, hex) {
  if (++loads > 200) exit 1
  command = sprintf("exec od -An -v -tx1 -j %.0f -N %d -- \"$DATABASE\"", at, count)
  while ((command | getline line) > 0) hex = hex line
  close(command)
  gsub(/ /, "", hex)
  pages = pages sprintf("%.0f ", at) hex "\n"
  return hex
}
function number(piece, at, count,    value) {
  while (count--) value = value * 256 + BYTE[substr(piece, 2 * (at + count) + 1, 2)]
  return value
}
function page(id,    piece, more) {
  piece = fetch(id * size, size)
  more = number(piece, 12, 4)
  return more && more < 4 ? fetch(id * size, (more + 1) * size) : piece
}
function newer_meta(    one, other) {
  one = fetch(0, 80)
  size = number(one, 24, 4)
  if (size < 512 || size > 65536) exit 1
  other = fetch(size, 80)
  next_meta = number(one, 64, 8) > number(other, 64, 8) ? size : 0
  older = next_meta ? other : one
  return next_meta ? one : other
}
function last_key(id,    piece, at) {
  piece = fetch(id * size, size)
  at = 16 * number(piece, 10, 2)
  if (number(piece, 8, 2) == 1) last_key(number(piece, at + 8, 8))
  else fetch(id * size + at + number(piece, at + 4, 4), 18)
}
function tree(id, of_buckets,    piece, at, key, end, name, root) {
  piece = page(id)
  for (at = 16 * number(piece, 10, 2); at > 0; at -= 16) {
    if (number(piece, 8, 2) == 1) tree(number(piece, at + 8, 8), of_buckets)
    else if (of_buckets) {
      key = at + number(piece, at + 4, 4)
      end = key + number(piece, at + 8, 1)
      for (name = ""; key < end; key++) name = name sprintf("%c", number(piece, key, 1))
      root = number(piece, end, 8)
      if (root && name == "key") last_key(root)
      if (root && name ~ /^(meta|cluster|members|members_removed)$/) tree(root, 0)
    }
  }
}
BEGIN {
  for (byte = 0; byte < 256; byte++) BYTE[sprintf("%02x", byte)] = byte
  for (attempt = 0; attempt < 5; attempt++) {
    pages = ""
    meta = newer_meta()
    tree(number(meta, 32, 8), 1)
    if (fetch(next_meta, 80) == older) {
      printf "%s", pages
      exit 0
    }
  }
  exit 1
}'
