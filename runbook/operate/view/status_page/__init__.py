"""The page for bystanders of a restore, and its server: read-only, and updated while the run moves."""
