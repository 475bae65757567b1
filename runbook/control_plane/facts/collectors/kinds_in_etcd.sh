# Prints how many keys and bytes each kind of object takes up in etcd.
#
# Arguments: seconds, then etcdctl with its flags. Walks through all keys, and prints for each page `page`, the number of
# keys from there on, and a line for each kind: keys, bytes, bytes times versions, prefix. The values stay on the host.
#
# Of a kind with 50 keys on one page, the rest is skipped: the next page's number shows how many that were.

seconds=$1
end=$(( $(cut -d. -f1 /proc/uptime) + seconds )) from=' '
shift
while [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ]; do
  page=$("$@" get --from-key --limit=100 --consistency=s -w fields -- "$from" | awk '
    $1 == "\"Key\"" {
      key = substr($0, 10, length($0) - 10)
      n = split(key, p, "/")
      depth = (p[2] != "registry" && n < 5) ? 2 : (index(p[3], ".") ? 4 : 3)
      kind = ""
      for (i = 1; i <= depth && i < n; i++) kind = kind p[i] "/"
      if (!keys[kind]++) order[++kinds] = kind
    }
    $1 == "\"Version\"" { versions = $3 }
    $1 == "\"Value\"" {
      value = $0
      bytes = length(value) - 12 - 3 * gsub(/\\x/, "", value)
      size[kind] += bytes
      written[kind] += bytes * versions
    }
    $1 == "\"More\"" { more = $3 }
    $1 == "\"Count\"" {
      print "page", $3
      for (i = 1; i <= kinds; i++) { k = order[i]; printf "kind %d %.0f %.0f %s\n", keys[k], size[k], written[k], k }
      if (more != "true") print "end"
      else if (keys[kind] >= 50 && length(kind) > 1 && kind != "/registry/")
        print "next", substr(kind, 1, length(kind) - 1) "0"
      else print "next", key " "
    }')
  printf '%s\n' "$page" | grep -v '^next'
  from=$(printf '%s\n' "$page" | sed -n 's/^next //p')
  case $from in "" | *\\*) break ;; esac
done
:
