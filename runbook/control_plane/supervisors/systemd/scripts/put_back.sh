# Ends here unless this run has stopped the unit and must let it start again.
#
# Arguments: those of ``start.sh``, which follows, for one unit.

saved=$1
put_back_unit=$5
if [ ! -e "$saved/.$put_back_unit.held" ] || [ -e "$saved/.$put_back_unit.retired" ]; then exit 0; fi
