"""The screens of `history`, and the changed fields of a revert."""
