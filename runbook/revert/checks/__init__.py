"""The checks before and after a revert or an undelete. ``check_lists`` in the parent package lists them."""
