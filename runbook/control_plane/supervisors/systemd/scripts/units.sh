# Defines functions that read systemd's units and save their files.
#
# The first argument of each script that follows is the directory of the administrator's units.
#
# A run holds a unit down with a drop-in whose condition is false while the drop-in exists. That lasts through a reboot
# and a `systemctl start`. A mask would not do: it fails, or has no effect, for a unit in that directory.
#
# In the directory of the run's copies, ``UNIT`` has the text of all the unit's files, and ``.UNIT.files`` the files
# themselves. ``.UNIT.held`` has the drop-in's text, from before the drop-in exists until systemd was told to start the
# unit. ``.UNIT.made`` says that the drop-in's directory is the run's. A fence is a second such drop-in, and
# ``.UNIT.fenced`` has its text once the run has lifted it.
: from callers "${saved-}"
: from commit_file.sh commit_file
: from fact.sh fact
: from must.sh must
: for fact.sh "${facts-}"

set -u
units=$1
shift
look_at() {
  unit=$1
  hold=$units/$unit.d/zz-runbook.conf
  fence=$units/$unit.d/zz-runbook-fence.conf
  facts=$(systemctl show -p Id -p LoadState -p ActiveState -p UnitFileState -p NeedDaemonReload -p MainPID \
    -p FragmentPath -p DropInPaths -p EnvironmentFiles -p Environment -p ExecStart -p User -p Group \
    -p RequiredBy -p BoundBy -p ConsistsOf -- "$unit") || exit 3
}
is_down() { case $(fact ActiveState) in inactive | failed) ;; *) return 1 ;; esac; }
unit_files() { { fact FragmentPath; fact DropInPaths | must tr ' ' '\n'; } | must grep -v -x -F -e '' -e "$hold" -e "$fence"; }
variable_files() {
  fact EnvironmentFile | while IFS= read -r line; do
    IFS=
    for file in ${line% (ignore_errors=*}; do
      case $line in *'(ignore_errors=yes)') [ -e "$file" ] || continue ;; esac
      printf '%s\n' "$file"
    done
  done
}
# Whatever looks like the path of etcd's configuration file. The parser decides which one counts.
config_files() {
  { fact ExecStart; fact Environment; variable_files | while IFS= read -r file; do grep -v '^[#;]' -- "$file"; done; } \
    2> /dev/null | must tr -d "\\\\\"'" | must grep -Eo '(-config-file[= ]+|ETCD_CONFIG_FILE *= *)/[^ ]+' |
    must sed 's|^[^/]*||' | must sort -u
}
# The one that a repair edits. Its check refuses the plan if another one counts.
config_file() { config_files | while IFS= read -r file; do [ ! -f "$file" ] || printf '%s\n' "$file"; done | must head -n 1; }
text_of() { [ ! -f "$1" ] || must cat -- "$1"; echo; }
own_files() { unit_files; variable_files; }
own_text() { own_files | while IFS= read -r file; do text_of "$file"; done; }
all_files() { unit_files; variable_files; config_files; }
settings() { all_files | while IFS= read -r file; do printf '# %s\n' "$file"; text_of "$file"; done; }
unchanged() { settings | cmp -s - "$saved/$unit"; }
put() { cat > "$1.part" && chmod 644 -- "$1.part" && commit_file "$1.part" "$1"; }
changed() { echo "the files of $unit were changed since this run saved them ($saved/$unit)"; }
is_shell() { case ${1##*/} in sh | bash | dash | ash) ;; *) return 1 ;; esac; }
# Behind a shell, the first word that is a service's program. The parser decides whether the shell does start that.
program() (
  set -f
  path=$(fact ExecStart | sed -n '1s/^{ path=\([^ ]*\) .*/\1/p')
  if is_shell "$path"; then
    for word in $(fact ExecStart | tr "\"';" '   '); do
      case ${word##*/} in etcd | kube-*) [ -d "$word" ] || ! command -v -- "$word" 2> /dev/null || exit 0 ;; esac
    done
  fi
  command -v -- "$path"
)
# The main process, or the child of a shell that waits for it; 0 if there is none.
process() {
  main=$(fact MainPID) child=
  if is_shell "$(readlink "/proc/$main/exe" 2> /dev/null)"; then
    child=$(grep -ls "^PPid:[[:space:]]*$main\$" /proc/[0-9]*/status | sed -n '1s/[^0-9]//gp')
  fi
  echo "${child:-$main}"
}
copy_files() {
  rm -rf -- "$saved/.$unit.files"
  all_files | while IFS= read -r file; do
    [ -f "$file" ] || continue
    mkdir -p -- "$saved/.$unit.files${file%/*}" && cp -L -- "$file" "$saved/.$unit.files$file" &&
      sync -d -- "$saved/.$unit.files$file" || exit 1
  done
}
