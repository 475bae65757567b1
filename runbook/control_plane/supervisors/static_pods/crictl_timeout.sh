# Defines `crictl`, which gives every call of that program the time limit in CRICTL_SECONDS, if that is set.
#
# crictl's own default of two seconds is too short for an overloaded host. A longer limit in /etc/crictl.yaml is kept,
# because the flag would override it. It follows setting.sh.
: from setting.sh setting

if [ -n "${CRICTL_SECONDS-}" ] && command -v crictl > /dev/null; then
  crictl_own_seconds=$(
    value=0
    setting timeout /etc/crictl.yaml
    echo "$value"
  )
  if [ "$crictl_own_seconds" -gt "$CRICTL_SECONDS" ] 2> /dev/null; then CRICTL_SECONDS=$crictl_own_seconds; fi
  crictl() { command crictl "--timeout=${CRICTL_SECONDS}s" "$@"; }
fi
