"""Select the objects of a revert, from the data before and after the mistake."""
