# Defines the functions that encrypt data on its way through a sudo that records its streams.
#
# stream_cipher.py is the other side. The key exists only in this shell's memory, and reaches openssl through a pipe:
# sudo may also log the arguments and the environment of each program.
: for callers "${host_public_key-}"

# Agrees on `cipher_key` with the owner of the given public key. Fails, and sets no key, if this host cannot encrypt.
agree_on_key() {
  runbook_public_key=$1
  host_private_key=$(openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256) || return
  host_public_key=$(printf '%s\n' "$host_private_key" | openssl pkey -pubout -outform DER | base64 -w 0)
  cipher_key=$(printf '%s\n' "$host_private_key" | {
    printf '%s' "$runbook_public_key" | openssl pkeyutl -derive -inkey /dev/fd/3 -peerkey /dev/stdin
  } 3<&0 | base64 -w 0)
  unset host_private_key
  # 32 bytes have 44 characters in base64.
  if [ "${#cipher_key}" != 44 ] || [ -z "$host_public_key" ] || ! echo test | cipher -e >/dev/null; then
    cipher_key=
    return 1
  fi
}

# Encrypts (-e) or decrypts (-d) standard input, perhaps with a time limit. The key is random, so one iteration is enough.
cipher() {
  cipher_direction=$1
  cipher_seconds=${2-}
  # With braces instead of this subshell, bash 5.2 crashes if it has read the script from its standard input.
  (
    printf '%s\n' "$cipher_key" | ${cipher_seconds:+timeout "$cipher_seconds"} \
      openssl enc "$cipher_direction" -aes-256-ctr -pbkdf2 -iter 1 -md sha256 -pass fd:3 3<&0 <&4 4<&-
  ) 4<&0
}

# Runs a command, and encrypts its output if there is a key. The exit code is the command's, unless openssl has failed.
# The first argument is "", or the seconds after which to stop waiting for a process that keeps the output open.
encrypted() {
  encrypted_seconds=$1
  shift
  [ -n "$cipher_key" ] || { "$@"; return; }
  {
    encrypted_codes=$({
      { ("$@") 3>&- 4>&-; echo "command=$?" >&3; } | cipher -e "$encrypted_seconds" >&4 3>&-
      echo "openssl=$?" >&3
    } 3>&1)
  } 4>&1
  case $encrypted_codes in
    *openssl=124*) return 124 ;;
    command=*openssl=0) encrypted_codes=${encrypted_codes#command=} ;;
    *) return 70 ;;
  esac
  return "${encrypted_codes%%[!0-9]*}"
}

# Runs a command that passes on what runbook sends, and decrypts its output if there is a key.
# The last cat tells a full disk from data that ends too early: openssl has one exit code for both.
decrypted() {
  [ -n "$cipher_key" ] || { "$@"; return; }
  "$@" | cipher -d 2>/dev/null | cat
}
