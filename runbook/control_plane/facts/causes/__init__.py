"""The catalogue: one row for each cause."""
