# Defines `frame`, and sets PATH, the locale and the umask for every script that runbook sends.
#
# Only runtime.sh comes before it.
: from runtime.sh "${news-}"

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
nonce=$1
shift
frame() {
  frame_name=$1
  frame_value=$2
  printf '\n%s %s %s\n' "$nonce" "$frame_name" "$frame_value"
  printf '\n%s %s %s\n' "$nonce" "$frame_name" "$frame_value" >&2
}
# sudo hands its own streams to the command, unless it records them: then it puts pipes in between.
streams=0
if [ -n "${LOGIN_UID:-}" ] && read -r parent 2>/dev/null <"/proc/$PPID/comm" && [ "$parent" = sudo ]; then
  for stream in 0 1; do
    # shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
    [ ! -e "/proc/$PPID/fd/$stream" ] || [ "/proc/$PPID/fd/$stream" -ef "/proc/$$/fd/$stream" ] || streams=recorded
  done
fi
frame start "$streams${news:+ $news}"
