# Defines `crictl`, which gives every call of that program the time limit in CRICTL_SECONDS, if that is set.
#
# crictl's own default of two seconds is too short for an overloaded host. A longer limit in /etc/crictl.yaml is kept,
# because the flag would override it.

if [ -n "${CRICTL_SECONDS-}" ] && command -v crictl > /dev/null; then
  if [ -r /etc/crictl.yaml ]; then
    while read -r crictl_key crictl_value _ || [ -n "$crictl_key" ]; do
      if [ "$crictl_key" = timeout: ] && [ "$crictl_value" -gt "$CRICTL_SECONDS" ] 2> /dev/null; then
        CRICTL_SECONDS=$crictl_value
      fi
    done < /etc/crictl.yaml
  fi
  crictl() { command crictl "--timeout=${CRICTL_SECONDS}s" "$@"; }
fi
