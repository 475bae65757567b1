"""`revert` and `undelete`."""
