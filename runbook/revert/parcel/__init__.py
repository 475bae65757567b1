"""The selected objects, in the form in which they travel to a host."""
