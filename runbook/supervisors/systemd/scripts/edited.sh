# Defines `edited MEMBERS`, which copies one of a unit's files with force-new-cluster turned off. If MEMBERS is not
# empty, an etcd without data then joins these members. Only values change, wherever the installer has put the setting:
# as a flag or as a variable. Read-only.

# Prints MEMBERS in the order that the text has them in, if it has the same: the installer would put its order back,
# and restart the member for that.
as_written() {
  wanted=$(printf '%s\n' "$1" | tr , '\n' | sort)
  {
    grep -v '^[[:space:]]*[#;]' | grep -Eo '([A-Za-z0-9._-]+=https?://[][A-Za-z0-9.:_-]+,?)+' | while read -r list; do
      [ "$(printf '%s\n' "$list" | tr , '\n' | sort)" != "$wanted" ] || printf '%s\n' "$list"
    done
    printf '%s\n' "$1"
  } | sed -n 1p
}
edited() {
  whole=$(cat && echo .) || no_answer cat
  set -- "$(printf '%s\n' "$whole" | as_written "$1")"
  to='\( *= *\| \+\)["'\'']\?' value='[^ "'\''\\]\+'
  joins="s#\(\(-initial-cluster\|\<ETCD_INITIAL_CLUSTER\)$to\)$value#\1$1#g"
  state="s#\(\(-initial-cluster-state\|\<ETCD_INITIAL_CLUSTER_STATE\)$to\)$value#\1existing#g"
  printf '%s' "${whole%.}" | sed -e '/^[[:space:]]*[#;]/b' -e "${1:+$joins;$state}" \
    -e 's/\(-force-new-cluster\)\(="[^" ]*"\|=[A-Za-z01]*\)\?/\1=false/g' \
    -e "s/\(\(\<ETCD_FORCE_NEW_CLUSTER\)$to\)\([Tt1]\|[Tt]rue\|TRUE\)\>/\1false/g"
}
