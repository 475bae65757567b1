"""The rules of a revert or an undelete: which objects and fields go back, what stays, and what an undo may delete."""
