# Defines `setting KEY FILE...`, which sets `value` to the last path, URL or number that files of YAML, JSON or TOML
# give to a key on the key's own line.
#
# Otherwise `value` stays. Read-only. It starts no program, and needs no parser on the host. Of a file named *.toml,
# only the top level counts.
: for callers "${value-}"

setting() {
  key=$1
  shift
  for file; do
    if [ ! -f "$file" ] || [ ! -r "$file" ]; then continue; fi
    while read -r line || [ -n "$line" ]; do
      case $file:$line in *.toml:\[*) break ;; esac
      line=" ${line%%#*}"
      case $line in *[\ \"\'\{,]"$key"[\ \"\':=]*) line=${line#*[\ \"\'\{,]"$key"} ;; *) continue ;; esac
      line=${line#"${line%%[!\ \"\':=]*}"}
      line=${line%%[!A-Za-z0-9_./:@+-]*}
      case $line in */*) value=$line ;; '' | *[!0-9]*) ;; *) value=$line ;; esac
    done < "$file"
  done
}
