"""Decide which fields of an object go back, and which must stay."""
