# Ends here unless this run has stopped the unit and must let it start again.
#
# Arguments: those of ``start.sh``, which follows, for one unit.

if [ ! -e "$1/.$5.held" ] || [ -e "$1/.$5.retired" ]; then exit 0; fi
