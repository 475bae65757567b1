# Checks that each of the given units is stopped, and that a drop-in keeps it from starting.
#
# Arguments: saved copies, units. Read-only.
: from fact.sh fact
: from units.sh "${hold-}" "${unit-}" is_down look_at

saved=$1
shift
for name in "$@"; do
  look_at "$name"
  if [ ! -e "$hold" ] && [ -e "$saved/.$unit.held" ]; then
    echo "$hold is gone, so $unit may start; to put it back, type on the host:" \
      "install -D -m 644 $saved/.$unit.held $hold && systemctl daemon-reload && systemctl stop $unit"
    exit 1
  fi
  is_down || { echo "$unit is $(fact ActiveState)"; exit 1; }
  [ -e "$hold" ] || { echo "nothing keeps $unit from starting"; exit 1; }
  case " $(fact DropInPaths) " in *" $hold "*) ;; *) echo "systemd has not loaded $hold"; exit 1 ;; esac
done
