# Receives a file, or copies one on this host, and puts it in place once its SHA-256 is verified.
#
# With `continues`, an upload that is cut off leaves its part in the run's directory, and the next one sends the rest.
# shellcheck disable=SC2015 # without a complete record, there must be none
# shellcheck disable=SC2016 # `feed` is a script for another shell
# shellcheck disable=SC2094 # `feed` only looks at the size of the part
: from cipher.sh decrypted
: from guard.sh "${dir-}" answer await_flock busy claim enter fsync intend owned record report
: from prelude.sh "${cipher_key-}" "${nonce-}" frame
: from remote_script.py "${continues-}" "${counted-}" "${unpackers-}" "${wait-}"

key=$1 intent=$2 dest=$3 size=$4 sha=$5 mode=$6 from=$7 limit=$8 stall=$9
shift 9
inline_content=${1-}
part=$dest.$nonce.part
[ -z "$continues" ] || part=$dest.$sha.part
had=0
f=commands/$key
enter 95
digest() {
  if command -v openssl >/dev/null; then openssl dgst -sha256 -r; else sha256sum; fi
}
# Record the hash, so that the file is not hashed again while it is unchanged (``scripts.PROVEN``) and the host has not
# rebooted: the data that was hashed came from its memory.
prove() {
  is=$(stat -c '%i %s %y %z' "$dest") && read -r boot </proc/sys/kernel/random/boot_id &&
    printf '%s %s %s\n' "$sha" "$boot" "$is" >"$dest.proven" || rm -f "$dest.proven"
}
finish() {
  exit_code=$1
  message=$2
  printf '%s\n' "$message" >"$f.err"
  record "$exit_code"
  report
}
# Passes standard input on for the part. A sender that is cut off leaves this side waiting for hours, so a watcher in
# the background ends the reader (pid $$) when the file stops growing. A pipe holds 64 KiB, so that sshd and cat wait
# for each other at every packet; one of 1 MiB (1031 is F_SETPIPE_SZ) took a seventh off the time of a large file.
feed='
part=$1 stall=$2 size=$3
shift 3
[ "$size" -lt 33554432 ] || {
  perl -e "fcntl(STDIN, 1031, 1 << 20) or exit 1" || python3 -c "import fcntl; fcntl.fcntl(0, 1031, 1 << 20)"
} >/dev/null 2>&1
(
  old=none
  while sleep "$stall"; do
    now=$(stat -c %s "$part") && read -r name <"/proc/$$/comm" && [ "$name" = "$1" ] || exit
    [ "$now" != "$old" ] || { kill $$; exit; }
    old=$now
  done
) </dev/null >/dev/null 2>&1 9>&- &
exec "$@"'
[ ! -e "$f.rc" ] || report
if ! await_flock "$wait"; then
  [ -e "$f.intent" ] || busy
  await_flock "$limit" || busy
fi
[ ! -e "$f.rc" ] || report
claim
owned
intend "$intent"
printf '%s\n' "$key" >running
for old in "$dest".*.part; do [ "$old" = "$part" ] || rm -f "$old"; done
if [ -n "$from" ]; then
  size=$(stat -L -c %s "$from") && [ -r "$from" ] && [ ! -d "$from" ] || finish 1 "cannot read $from"
fi
if [ -f "$dest" ] && [ ! -L "$dest" ] && [ "$(stat -c %s "$dest")" = "$size" ]; then
  sum=$(digest <"$dest")
  if [ "${sum%% *}" = "$sha" ]; then
    chmod "$mode" "$dest" || finish 1 "cannot set the mode of $dest"
    rm -f "$part"
    prove
    finish 0 "the host already has the file, with the right sha256; nothing was sent"
  fi
fi
if [ -n "$from" ]; then
  /bin/sh -c "$feed" sh "$part" "$stall" 0 cat <"$from" >"$part"
elif [ $# -gt 0 ]; then
  printf '%s' "$inline_content" >"$part"
elif [ -n "$counted" ]; then
  # The data comes where the shell reads its next script. Unless every byte is read here, the shell must exit.
  trap '[ "$got" = "$size" ] || exit 1' EXIT
  got=
  frame go 0
  # Encrypted data has a header of 16 bytes.
  coming=$size
  [ -z "$cipher_key" ] || coming=$((size + 16))
  decrypted /bin/sh -c "$feed" sh "$part" "$stall" "$size" head -c "$coming" >"$part"
else
  [ ! -f "$part" ] || had=$(stat -c %s "$part")
  [ "$had" -lt "$size" ] || { rm -f "$part"; had=0; }
  for unpack in $unpackers ""; do
    [ -z "$unpack" ] || [ "$({ echo works | "$unpack" -c | "$unpack" -dc; } 2>/dev/null)" != works ] || break
  done
  frame go "$had${unpack:+ $unpack}"
  if [ -n "$unpack" ]; then
    # The last cat tells a full disk from data that ends too early: the unpacker has one exit code for both.
    decrypted /bin/sh -c "$feed" sh "$part" "$stall" "$size" cat | "$unpack" -dc 2>/dev/null | cat >>"$part"
  else
    decrypted /bin/sh -c "$feed" sh "$part" "$stall" "$size" cat >>"$part"
  fi
fi
fed=$?
got=$(stat -c %s "$part" 2>/dev/null)
if [ -n "$continues" ] && { [ "$fed" = 0 ] || [ "$fed" = 143 ]; } && [ "${got:-0}" -lt "$size" ]; then
  printf '%s\n' "the upload was cut off after ${got:-0} of $size bytes, which stay in $dir for the next attempt" >&2
  answer cut
fi
# Hash from the page cache while the disk is written. Hashing the incoming data through tee took four times as long.
fsync "$part" &
sum=$(digest <"$part")
sum=${sum%% *}
wait "$!" || fed=1
failed() {
  failure=$1
  rm -f "$part"
  finish 1 "$failure"
}
if [ "$fed" = 0 ] && [ "$sum" = "$sha" ] && [ "$got" = "$size" ]; then
  { chmod "$mode" "$part" && mv -f -T "$part" "$dest"; } || failed "cannot rename $part to $dest"
  fsync "$(dirname "$dest")"
  prove
  finish 0 "the file was received, and its sha256 is right"
fi
case $fed in
  0)
    # A power cut may have torn the part of an earlier attempt. Then the upload begins anew.
    [ "$got" != "$size" ] || [ "$had" -gt 0 ] ||
      failed "sha256 mismatch at $dest: expected $sha, got ${sum:-none}; the copy was removed"
    [ -z "$from" ] || failed "cannot copy $from: only $got of $size bytes were read; the partial copy was removed"
    ;;
  143) [ -z "$from" ] || failed "cannot copy $from: reading it took too long; the partial copy was removed" ;;
  *) failed "cannot write $part; the partial copy was removed" ;;
esac
# Cut off: no exit code is recorded, so that the same upload may be tried again.
rm -f "$part"
printf '%s\n' "the upload was cut off after ${got:-0} of $size bytes; the partial copy was removed" >&2
answer cut
