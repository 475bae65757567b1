# Sends a file, a part of one or a snapshot to runbook, and writes nothing on the host.
#
# wire.py reads the form in which it is sent. Arguments: on_host.py or "", its order, the checksums of blocks that need
# not be sent, and one of:
#   file PATH FIRST END     these bytes of a file; FIRST is a multiple of 1 MiB
#   range PATH FIRST END    any bytes of a file, in one piece
#   snapshot HOST:PORT CA CERTIFICATE KEY
#   a task of on_host.py
: from cipher.sh encrypted
: from prelude.sh frame

program=$1 order=$2 known=$3 task=$4
shift 4
frame ready 0
read -r _ || exit 0
exec < /dev/null

packer=
for one in 'gzip -1 -c' 'zstd -3 -q -c'; do
  ! $one > /dev/null 2>&1 || packer=$one
done
[ -z "$program" ] || python3 -I -c 'import base64, hashlib, json, subprocess, sys, zlib
sys.exit(sys.version_info < (3, 8))' > /dev/null 2>&1 || program=

pack() {
  if [ -n "$packer" ]; then $packer && printf .; else printf r && cat; fi
}

# The order goes through a pipe, because it may be too long for an argument.
in_python() {
  { printf '%s\n' "$order" "$known" | python3 -I -c "$program" "$packer" "$task" "$@"; } 3<&0
}

range() {
  range_file=$1
  range_first=$2
  range_end=$3
  tail -c "+$((range_first + 1))" -- "$range_file" | head -c "$((range_end - range_first))"
}

unknown_blocks() {
  block_file=$1
  first_byte=$2
  end_byte=$3
  at=$first_byte
  while [ "$at" -lt "$end_byte" ]; do
    end=$((at + 1048576 < end_byte ? at + 1048576 : end_byte))
    sum=$(range "$block_file" "$at" "$end" | sha256sum | cut -c 1-32)
    case $known in
      *"${sum:-none}"*) printf '=%s' "$sum"; echo >&2 ;; # a sign of life
      *)
        [ "$(range "$block_file" "$at" "$end" | wc -c)" -eq "$((end - at))" ] || break
        range "$block_file" "$at" "$end" | $packer ;;
    esac
    at=$end
  done
  printf .
}

# Not every base64 goes on after padding.
decode() {
  if [ "$(printf 'YQ==\nYQ==\n' | base64 -d 2> /dev/null)" = aa ]; then
    base64 -d
  else
    while read -r line; do printf '%s\n' "$line" | base64 -d; done
  fi
}

# Unlike etcdctl, etcd's JSON gateway needs no file on the host.
snapshot() {
  address=$1
  ca=$2
  certificate=$3
  key=$4
  printf 'POST /v3/maintenance/snapshot HTTP/1.0\r\nHost: %s\r\nContent-Length: 2\r\n\r\n{}' "$address" |
    openssl s_client -quiet -verify_return_error -connect "$address" -CAfile "$ca" -cert "$certificate" \
      -key "$key" 2> /dev/null
}

blobs() {
  awk -F '"' '{ for (i = 2; i < NF; i++) if ($i == "blob") print $(i + 2) }'
}

send() {
  case $task in
    range) range "$@" | pack ;;
    file)
      if [ -n "$program" ]; then
        in_python "$@"
      elif [ -n "$known" ] && [ -n "$packer" ]; then
        unknown_blocks "$@"
      else
        range "$@" | pack
      fi ;;
    snapshot) snapshot "$@" | blobs | decode | if [ -n "$program" ]; then in_python; else pack; fi ;;
    *) if [ -n "$program" ]; then in_python "$@"; else printf '?'; fi ;;
  esac
}

encrypted "" send "$@"
