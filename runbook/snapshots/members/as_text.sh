# Defines `as_text`, which prints its input in base64.
#
# If the host can compress it first, `gzip:` stands before that.
: from must.sh must

as_text() {
  packer='cat'
  if gzip -1 -c < /dev/null > /dev/null 2>&1; then packer='gzip -1 -c' && printf gzip:; fi
  # shellcheck disable=SC2086 # a program and its options
  must $packer | base64 -w 0
}
