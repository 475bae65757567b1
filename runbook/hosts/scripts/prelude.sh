# Defines `frame`, and sets PATH, the locale, the umask and the key for every script that runbook sends.
#
# Only runtime.sh and cipher.sh come before it. It runs outside the script's subshell, so a shell is prepared only once.
: from cipher.sh "${host_public_key-}" agree_on_key
: from runtime.sh "${news-}"
: for cipher.sh "${cipher_key-}"

nonce=$1
public_key_argument=$2
shift 2
frame() {
  frame_name=$1
  frame_value=$2
  printf '\n%s %s %s\n' "$nonce" "$frame_name" "$frame_value"
  printf '\n%s %s %s\n' "$nonce" "$frame_name" "$frame_value" >&2
}
if [ -z "${sudo_streams-}" ]; then
  # Only absolute directories of the login's PATH count.
  absolute=
  set -f
  IFS=:
  for directory in $PATH; do
    case $directory in /*) absolute=$absolute$directory: ;; esac
  done
  unset IFS
  set +f
  PATH=$absolute/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
  LC_ALL=C
  export PATH LC_ALL
  umask 077
  # sudo hands its own streams to the command, unless it records them: then it puts pipes in between.
  sudo_streams=0
  cipher_key=
  if [ -n "${LOGIN_UID:-}" ] && read -r parent 2>/dev/null <"/proc/$PPID/comm" && [ "$parent" = sudo ]; then
    for stream in 0 1; do
      # shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
      [ ! -e "/proc/$PPID/fd/$stream" ] || [ "/proc/$PPID/fd/$stream" -ef "/proc/$$/fd/$stream" ] ||
        sudo_streams=recorded
    done
  fi
  if [ "$sudo_streams" = recorded ] && agree_on_key "$public_key_argument" </dev/null 2>/dev/null; then
    sudo_streams=encrypted:$host_public_key
  fi
fi
frame start "$sudo_streams${news:+ $news}"
