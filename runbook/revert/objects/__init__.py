"""Create deleted objects again through the API: what to create, what is in the way, and what an undo may delete."""
