"""Find the objects of a revert or an undelete, save them before the run, and remove the saved copies afterwards."""
