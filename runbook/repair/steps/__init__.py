"""The steps of the repairs, with one module for each kind of repair."""
