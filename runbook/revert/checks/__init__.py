"""The checks before and after an undelete."""
